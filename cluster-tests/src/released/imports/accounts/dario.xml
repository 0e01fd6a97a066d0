<?xml version='1.0' encoding='UTF-8'?>
<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'><user name='dario' password='password'>
  <offline-messages>
    <message xmlns='jabber:client' type='chat' from='emil@example.net/desk' to='dario@localhost'><body>A parcel waits</body>
      <delay xmlns='urn:xmpp:delay' stamp='2021-05-02T00:00:00Z'/>
    </message>
  </offline-messages>
  <archive xmlns='urn:xmpp:pie:0#mam'>
    <result xmlns='urn:xmpp:mam:2' id='old-letter'><forwarded xmlns='urn:xmpp:forward:0'>
      <delay xmlns='urn:xmpp:delay' stamp='2021-05-01T00:00:00Z'/>
      <message xmlns='jabber:client' type='chat' from='dora@example.net/desk' to='dario@localhost'><body>A letter</body></message>
    </forwarded></result>
  </archive>
</user></host></server-data>
