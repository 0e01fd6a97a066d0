<?xml version='1.0' encoding='UTF-8'?>
<!-- The ids have the forms of ejabberd and of Prosody. -->
<room xmlns='urn:conclave:room:1' jid='attic@conference.localhost'>
<x xmlns='jabber:x:data' type='form'>
  <field var='muc#roomconfig_roomname'><value>The Attic</value></field>
  <field var='muc#roomconfig_whois'><value>anyone</value></field>
</x>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='carla@localhost'/>
<message xmlns='jabber:client' type='groupchat' from='attic@conference.localhost/Carla'><subject>Dust</subject></message>
<result xmlns='urn:xmpp:mam:2' id='1556668800000001'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2019-05-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='attic@conference.localhost/Carla'><body>A map</body></message>
</forwarded></result>
<result xmlns='urn:xmpp:mam:2' id='q7-Lk_2w'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2020-05-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='attic@conference.localhost/Dora'><body>A globe</body>
    <x xmlns='http://jabber.org/protocol/muc#user'><item jid='dora@example.net/desk'/></x>
    <occupant-id xmlns='urn:xmpp:occupant-id:0' id='old-dora'/>
  </message>
</forwarded></result>
</room>
