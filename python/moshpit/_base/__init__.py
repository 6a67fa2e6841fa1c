"""What every part of the package may use: the log, and checks of arguments and installation."""
