import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

void main() throws Exception {
    var sdk = ClientServiceProvider.loadService();
    var config = ClientConfiguration.newBuilder().setEndpoints("127.0.0.1:8081").build();
    try (var producer = sdk.newProducerBuilder().setClientConfiguration(config).setTopics("Hello").build()) {
        producer.send(sdk.newMessageBuilder().setTopic("Hello").setBody("hello, ledger".getBytes()).build());
    }
    try (var consumer = sdk.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup("readers")
            .setSubscriptionExpressions(Map.of("Hello", FilterExpression.SUB_ALL))
            .setAwaitDuration(Duration.ofSeconds(10)).build()) {
        for (var message : consumer.receive(16, Duration.ofSeconds(30))) {
            IO.println(StandardCharsets.UTF_8.decode(message.getBody()));
            consumer.ack(message);
        }
    }
}
