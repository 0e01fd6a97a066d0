<?xml version='1.0' encoding='UTF-8'?>
<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'><user name='courier' password='password'>
  <archive xmlns='urn:xmpp:pie:0#mam'>
    <result xmlns='urn:xmpp:mam:2' id='old-postcard'><forwarded xmlns='urn:xmpp:forward:0'>
      <delay xmlns='urn:xmpp:delay' stamp='2018-07-01T00:00:00Z'/>
      <message xmlns='jabber:client' type='chat' from='dora@example.net/desk' to='courier@localhost'><body>A postcard</body></message>
    </forwarded></result>
  </archive>
</user></host></server-data>
