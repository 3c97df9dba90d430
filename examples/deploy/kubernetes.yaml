# Three members in a Kubernetes cluster. docs/operations/deployment.md has the commands: create the Secret `polder`,
# apply this file, and enable logins through `kubectl port-forward`. The pods are not ready before that.
# Load the image that you built onto the nodes, or set `image` to your registry's copy.
apiVersion: v1
kind: Service
metadata: { name: polder-members, labels: { app: polder } }
spec:
  clusterIP: None
  # Members look for each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: polder }
  ports:
    - { name: peers, port: 2380 }
    - { name: clients, port: 2379 }
---
# Clients use this one: polder:2379 is any member that is ready.
apiVersion: v1
kind: Service
metadata: { name: polder, labels: { app: polder } }
spec:
  selector: { app: polder }
  ports:
    - { name: clients, port: 2379 }
---
# Only members may reach the peer port, even if the secret leaks. This needs a network plugin that enforces it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: polder }
spec:
  podSelector: { matchLabels: { app: polder } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app: polder } } }]
      ports: [{ port: 2380 }]
    # Clients in this namespace. Add a namespaceSelector for others.
    - from: [{ podSelector: {} }]
      ports: [{ port: 2379 }]
    # Metrics and probes.
    - ports: [{ port: 2381 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: polder }
spec:
  minAvailable: 2
  selector: { matchLabels: { app: polder } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: polder }
spec:
  serviceName: polder-members
  replicas: 3
  # The first start of a cluster needs all members, so none may wait for another.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: polder } }
  template:
    metadata:
      # The alert rules select job="polder". The usual scrape configuration copies pod labels to the metrics.
      labels: { app: polder, job: polder }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "2381" }
    spec:
      terminationGracePeriodSeconds: 15
      # Otherwise Kubernetes sets POLDER_PORT and the like, for the service named polder.
      enableServiceLinks: false
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: polder } } }
      containers:
        - name: polder
          image: polder:0.11.0
          imagePullPolicy: IfNotPresent
          # Pods without requests are starved and evicted first.
          # Without a limit, a member would size its registers and buffers by the whole node's memory.
          resources: { requests: { cpu: 500m, memory: 2Gi }, limits: { memory: 2Gi } }
          env:
            - { name: POLDER_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POLDER_PEER_SECRET, valueFrom: { secretKeyRef: { name: polder, key: peer-secret } } }
            - { name: POLDER_CLUSTER, value: prod }
            - { name: POLDER_DATA, value: /var/lib/polder/data }
            - name: POLDER_MEMBERS
              value: >-
                polder-0=1@polder-0.polder-members:2380/polder-0.polder-members:2379,polder-1=2@polder-1.polder-members:2380/polder-1.polder-members:2379,polder-2=3@polder-2.polder-members:2380/polder-2.polder-members:2379
            - { name: POLDER_LISTEN_CLIENT_URLS, value: "http://0.0.0.0:2379" }
            - { name: POLDER_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380" }
            - { name: POLDER_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            - { name: POLDER_AUTO_COMPACTION_RETENTION, value: 1h }
            # A pod that loses its volume rejoins by itself.
            - { name: POLDER_AUTO_REPLACE, value: "true" }
          ports:
            - { name: clients, containerPort: 2379 }
            - { name: peers, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          startupProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 2, failureThreshold: 150 }
          livenessProbe:
            { httpGet: { path: /livez, port: metrics }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 5, timeoutSeconds: 3 }
          volumeMounts: [{ name: data, mountPath: /var/lib/polder }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
