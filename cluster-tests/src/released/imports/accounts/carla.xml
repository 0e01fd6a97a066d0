<?xml version='1.0' encoding='UTF-8'?>
<!-- The password is "pencil", with the salt of RFC 5802. -->
<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'><user name='carla'>
  <scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-1'>
    <iter-count>4096</iter-count><salt>QSXCR+Q6sek8bf92</salt>
    <server-key>D+CSWLOshSulAsxiupA+qs2/fTE=</server-key><stored-key>6dlGYMOdZcOPutkcNY8U2g7vK9Y=</stored-key>
  </scram-credentials>
  <query xmlns='jabber:iq:roster'>
    <item jid='dora@example.net' subscription='both' name='Dora'><group>Binders</group></item>
    <item jid='emil@example.net' subscription='to'/>
  </query>
  <vCard xmlns='vcard-temp'><FN>Carla of the Attic</FN></vCard>
</user></host></server-data>
