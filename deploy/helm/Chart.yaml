apiVersion: v2
name: conclave
description: A highly available group-chat server for XMPP
type: application
version: 0.22.0
appVersion: 0.22.0
keywords: [xmpp, chat, muc]
# Older versions lack `minDomains` and `ReadWriteOncePod`.
kubeVersion: ">=1.27.0-0"
