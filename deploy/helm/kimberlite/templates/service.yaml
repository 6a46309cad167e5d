apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: { app: {{ quote .Release.Name }} }
spec:
  clusterIP: None
  # Replicas must resolve each other before they are ready, because readiness needs a majority.
  publishNotReadyAddresses: true
  selector: { app: {{ quote .Release.Name }} }
  ports:
    - { name: client, port: 7001 }
    - { name: admin, port: 7021 }
