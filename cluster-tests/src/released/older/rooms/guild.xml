<?xml version='1.0' encoding='UTF-8'?>
<!-- The membership begins between the two messages. -->
<room xmlns='urn:conclave:room:1' jid='guild@conference.localhost'>
<x xmlns='jabber:x:data' type='form'>
  <field var='muc#roomconfig_membersonly'><value>1</value></field>
</x>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='user@localhost'/>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='member' jid='courier@localhost'>
  <member-since xmlns='urn:conclave:room:1' stamp='2019-01-01T00:00:00Z'/>
</item>
<result xmlns='urn:xmpp:mam:2' id='old-charter'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2018-05-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='guild@conference.localhost/Dora'><body>A charter</body></message>
</forwarded></result>
<result xmlns='urn:xmpp:mam:2' id='old-feast'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2020-05-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='guild@conference.localhost/Dora'><body>A feast</body></message>
</forwarded></result>
</room>
