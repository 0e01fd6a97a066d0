# One is right for five nodes, too, because the nodes stop only one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "conclave.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "conclave.selector" . }}}
