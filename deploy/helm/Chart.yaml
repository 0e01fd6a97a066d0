apiVersion: v2
name: conclave
description: A highly available group-chat server for XMPP
type: application
version: 0.23.0
appVersion: 0.23.0
keywords: [xmpp, chat, muc]
# Older versions lack `minDomains` and `ReadWriteOncePod`.
kubeVersion: ">=1.27.0-0"
