"""script/worth: how many machines a simulated fleet is worth."""
