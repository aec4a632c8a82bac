import java.nio.ByteBuffer;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.producer.Producer;

/** The producer and the push consumer of RocketMQ's gRPC SDK, which makes one call for each send and each ack. */
final class GrpcClient implements Client {
    private final ClientServiceProvider sdk = ClientServiceProvider.loadService();
    private final ClientConfiguration configuration;
    private final String topic;
    private final Producer producer;
    private PushConsumer consumer;

    GrpcClient(Map<String, String> settings) throws Exception {
        topic = settings.get("topic");
        configuration = ClientConfiguration.newBuilder().setEndpoints(settings.get("endpoint")).enableSsl(false).build();
        producer = sdk.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
    }

    @Override
    public int pendingMax() {
        return 512;
    }

    @Override
    public void send(byte[] body, Consumer<Object> done) {
        producer.sendAsync(sdk.newMessageBuilder().setTopic(topic).setBody(body).build())
                .whenComplete((receipt, failure) -> done.accept(failure));
    }

    @Override
    public void subscribe(Consumer<ByteBuffer> receiver) throws Exception {
        consumer = sdk.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(topic)
                .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).setMessageListener(message -> {
                    receiver.accept(message.getBody());
                    return ConsumeResult.SUCCESS;
                }).build();
    }

    /** The consumer closes in the background, because it waits for the end of its long polls. */
    @Override
    public void close() throws Exception {
        producer.close();
        new Thread(() -> {
            try {
                consumer.close();
            } catch (Exception failure) {
                System.out.println("cannot close the consumer: " + failure);
            }
        }).start();
    }
}
