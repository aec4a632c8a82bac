package clients;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;

/** Two push consumers let the broker assign their queues (request 400). They share them, and hand them over without loss. */
final class BrokerAssignment extends ConcurrentPushClustering {
    @Override
    void configure(DefaultMQPushConsumer consumer) {
        consumer.setClientRebalance(false);
    }
}
