// gloox_sender JID PASSWORD RECEIVER TEXT: sends one message with the defaults of gloox, and prints its XML.

#include <gloox/client.h>
#include <gloox/connectionlistener.h>
#include <gloox/loghandler.h>
#include <gloox/message.h>

#include <iostream>

class Sender : public gloox::ConnectionListener, public gloox::LogHandler {
 public:
  Sender(gloox::Client& client, const gloox::Message& message) : client(client), message(message) {}

  bool has_sent = false;

  bool onTLSConnect(const gloox::CertInfo& certificate) override {
    std::cout << "certificate status: " << certificate.status << '\n';
    return certificate.status == gloox::CertOk;
  }

  void onConnect() override {
    client.send(message);
    has_sent = true;
    client.disconnect();
  }

  void onDisconnect(gloox::ConnectionError error) override { std::cout << "disconnected: " << error << '\n'; }

  void handleLog(gloox::LogLevel, gloox::LogArea, const std::string& line) override { std::cout << line << '\n'; }

 private:
  gloox::Client& client;
  const gloox::Message& message;
};

int main(int argc, char** argv) {
  if (argc != 5) {
    std::cerr << "usage: gloox_sender JID PASSWORD RECEIVER TEXT\n";
    return 2;
  }

  gloox::Client client{gloox::JID{argv[1]}, argv[2]};
  const gloox::Message message{gloox::Message::Chat, gloox::JID{argv[3]}, argv[4]};
  Sender sender{client, message};

  client.registerConnectionListener(&sender);
  client.logInstance().registerLogHandler(gloox::LogLevelDebug, gloox::LogAreaAll, &sender);
  client.connect();

  return sender.has_sent ? 0 : 1;
}
