<?xml version='1.0' encoding='UTF-8'?>
<!-- The ids have the forms of ejabberd, of Conclave and of Prosody. -->
<room xmlns='urn:conclave:room:1' jid='harbour@conference.localhost'>
<x xmlns='jabber:x:data' type='form'>
  <field var='muc#roomconfig_roomname'><value>Hafen &amp; Kai</value></field>
  <field var='muc#roomconfig_whois'><value>moderators</value></field>
  <field var='allow_subscription'><value>1</value></field>
</x>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='user@localhost' nick='Romeo'/>
<item xmlns='http://jabber.org/protocol/muc#admin' affiliation='outcast' jid='user3@localhost'><reason>Lärm</reason></item>
<vCard xmlns='vcard-temp'><FN>Harbour</FN></vCard>
<message xmlns='jabber:client' type='groupchat' from='harbour@conference.localhost/Romeo'><subject>Tides</subject></message>
<result xmlns='urn:xmpp:mam:2' id='1583020800123456'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2020-03-01T00:00:00.123456Z'/>
  <message xmlns='jabber:client' type='groupchat' from='harbour@conference.localhost/Romeo'><body>one</body>
    <x xmlns='http://jabber.org/protocol/muc#user'><item jid='user@localhost/desk'/></x>
    <stanza-id xmlns='urn:xmpp:sid:0' by='harbour@conference.localhost' id='1583020800123456'/>
  </message>
</forwarded></result>
<result xmlns='urn:xmpp:mam:2' id='00000000000000050123456789abcdef'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2021-03-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='harbour@conference.localhost/Juliet'><body>two</body>
    <occupant-id xmlns='urn:xmpp:occupant-id:0' id='former'/>
  </message>
</forwarded></result>
<result xmlns='urn:xmpp:mam:2' id='x-_Yb3'><forwarded xmlns='urn:xmpp:forward:0'>
  <delay xmlns='urn:xmpp:delay' stamp='2022-03-01T00:00:00Z'/>
  <message xmlns='jabber:client' type='groupchat' from='harbour@conference.localhost/Ju&#xE000;liet'><body>three</body>
  </message>
</forwarded></result>
</room>
