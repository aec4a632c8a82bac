package clients.secured;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQPushConsumerLifecycleListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.stereotype.Component;

/** Sends one message and waits for it. Keys and TLS come from the manual's settings, which run.sh passes. */
@SpringBootApplication(proxyBeanMethods = false)
public class Secured {
    private static final String NAME = "closed-spring";
    private static final String BODY = "paid in " + System.getenv("RUN_ID");
    private static final int WAIT_MS = 1000 * Integer.getInteger("wait.seconds");

    /** On a busy machine, a JVM's first TLS handshake outlasts the default timeout of 3 s. */
    @Component
    public static class ProducerTimeout implements BeanPostProcessor {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            if (bean instanceof DefaultMQProducer producer) {
                producer.setMqClientApiTimeout(WAIT_MS);
            }
            return bean;
        }
    }

    @Component
    @RocketMQMessageListener(topic = NAME, consumerGroup = NAME, tlsEnable = "true")
    public static class Listener implements RocketMQListener<String>, RocketMQPushConsumerLifecycleListener {
        final CompletableFuture<String> received = new CompletableFuture<>();

        @Override
        public void prepareStart(DefaultMQPushConsumer consumer) {
            consumer.setMqClientApiTimeout(WAIT_MS);
        }

        @Override
        public void onMessage(String body) {
            if (body.equals(BODY)) {
                received.complete(body);
            }
        }
    }

    public static void main(String[] args) {
        int status = 1;
        try {
            var context = SpringApplication.run(Secured.class, args);
            context.getBean(RocketMQTemplate.class).syncSend(NAME, BODY, WAIT_MS);
            context.getBean(Listener.class).received.get(WAIT_MS, TimeUnit.MILLISECONDS);
            status = 0;
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(status);
    }
}
