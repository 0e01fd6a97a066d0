<?xml version='1.0' encoding='UTF-8'?>
<room xmlns='urn:conclave:room:1' jid='annals@conference.localhost'>
<x xmlns='jabber:x:data' type='form'/>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='user@localhost'/>
<result xmlns='urn:xmpp:mam:2' id='old-flood'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2018-05-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='annals@conference.localhost/Dora'><body>A flood</body></message>
</forwarded></result>
<result xmlns='urn:xmpp:mam:2' id='old-rumour'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2018-06-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='annals@conference.localhost/Dora'><body>A rumour</body></message>
</forwarded></result>
</room>
