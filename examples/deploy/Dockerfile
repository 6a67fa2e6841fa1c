# Build it in a folder with your train.py, its requirements.txt, and moshpit's wheel for Python 3.12.
FROM python:3.12-slim
WORKDIR /app
COPY requirements.txt moshpit_sgd-*.whl ./
RUN pip install --no-cache-dir -r requirements.txt "$(ls moshpit_sgd-*.whl)[buckets]"
COPY . .
EXPOSE 4000
# Without a shell, so that SIGTERM reaches the script, which then saves.
ENTRYPOINT ["moshpit", "launch", "--listen", "4000"]
CMD ["--", "python", "train.py"]
