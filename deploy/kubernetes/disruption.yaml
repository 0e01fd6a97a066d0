# A drain of a machine evicts one pod at a time. One is right for five nodes, too, because the nodes stop only one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: conclave, labels: {app.kubernetes.io/name: conclave}}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: conclave}}
