# Three machines of one run. The secret `bucket` has the AWS_* variables.
apiVersion: batch/v1
kind: Job
metadata:
  name: moshpit
spec:
  parallelism: 3  # without `completions`, no pod is replaced once one has finished the run
  backoffLimit: 20
  podFailurePolicy:
    rules:  # a preempted pod is replaced, and does not count as a failure
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 120  # for the last upload
      containers:
        - name: train
          image: my-training:1
          env:
            - name: MOSHPIT_RUN
              value: s3://my-bucket/run-1
          envFrom:
            - secretRef:
                name: bucket
          resources:
            limits:
              nvidia.com/gpu: 1
          volumeMounts:
            - name: shared-memory  # for the DataLoader's workers
              mountPath: /dev/shm
      volumes:
        - name: shared-memory
          emptyDir:
            medium: Memory
