import java.nio.ByteBuffer;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.RPCHook;

/** RocketMQ's producer with automatic batches, and its push consumer, which pulls or pops. Each has its own connections. */
final class RemotingClient implements Client {
    private final Map<String, String> settings;
    private final String topic;
    private final DefaultMQProducer producer;
    private final DefaultMQPushConsumer consumer;

    RemotingClient(Map<String, String> settings) throws Exception {
        this.settings = settings;
        topic = settings.get("topic");
        RPCHook signer = settings.containsKey("user")
                ? new AclClientRPCHook(new SessionCredentials(settings.get("user"), settings.get("password"))) : null;
        consumer = new DefaultMQPushConsumer(topic, signer);
        producer = new DefaultMQProducer(topic, signer);
        configure(producer, "producer");
        producer.setAutoBatch(true);
        producer.start();
    }

    private void configure(ClientConfig client, String role) {
        client.setNamesrvAddr(settings.get("namesrv"));
        client.setInstanceName(topic + role);
        client.setUseTLS(settings.containsKey("authority"));
    }

    @Override
    public int pendingMax() {
        return 16384; // Beyond 32 MiB, the producer would stop making batches.
    }

    @Override
    public void send(byte[] body, Consumer<Object> done) throws Exception {
        producer.send(new Message(topic, body), new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                done.accept(result.getSendStatus() == SendStatus.SEND_OK ? null : result.getSendStatus());
            }

            @Override
            public void onException(Throwable failure) {
                done.accept(failure);
            }
        });
    }

    @Override
    public void subscribe(Consumer<ByteBuffer> receiver) throws Exception {
        configure(consumer, "consumer");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setClientRebalance(!settings.containsKey("pop"));
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> receiver.accept(ByteBuffer.wrap(message.getBody())));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    @Override
    public void close() {
        consumer.shutdown();
        producer.shutdown();
    }
}
