# A campaign of the simulator in 16 pods: kubectl apply -f campaign.yaml && kubectl logs --follow job/campaign-result
# Load the image that you built onto the nodes, or set `image` to your registry's copy.
# The volume needs a storage class that several nodes can mount.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: campaign }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 1Gi } } }
---
apiVersion: batch/v1
kind: Job
metadata: { name: campaign }
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimit: 100
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      containers:
        - name: part
          image: polder:0.11.0
          imagePullPolicy: IfNotPresent
          # A pod that was moved continues its part. Code 1 means that a violation was found, which is a result.
          command:
            - sh
            - -c
            - |
              part=$((JOB_COMPLETION_INDEX + 1))
              polder hunt --protocol raft --seeds 160000 --keep-going --part "$part/16" --out /campaign --resume "/campaign/part-$part.json"
              [ $? -le 1 ]
          resources: { requests: { cpu: "2", memory: 1Gi } }
          volumeMounts: [{ name: campaign, mountPath: /campaign }]
      volumes: [{ name: campaign, persistentVolumeClaim: { claimName: campaign } }]
---
# Waits for the parts, and prints their joint result. Its exit code is that of the campaign.
apiVersion: batch/v1
kind: Job
metadata: { name: campaign-result }
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      containers:
        - name: result
          image: polder:0.11.0
          imagePullPolicy: IfNotPresent
          # Code 2 means that parts are missing or not finished.
          command:
            - sh
            - -c
            - |
              until polder hunt merge /campaign/part-*.json > /tmp/result 2>&1 || [ $? -ne 2 ]; do sleep 60; done
              cat /tmp/result
              polder hunt merge /campaign/part-*.json > /dev/null 2>&1
          volumeMounts: [{ name: campaign, mountPath: /campaign }]
      volumes: [{ name: campaign, persistentVolumeClaim: { claimName: campaign } }]
