# One is right for five nodes, too, because each shard has three replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "conclave.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "conclave.selector" . }}}
