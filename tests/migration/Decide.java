import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** A producer of Fill's group that commits whatever it is asked about, until it is killed. Argument: nameserver. */
public class Decide implements TransactionListener {
    public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
        return LocalTransactionState.UNKNOW;
    }

    public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return LocalTransactionState.COMMIT_MESSAGE;
    }

    public static void main(String[] args) throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("fill-producers");
        producer.setNamesrvAddr(args[0]);
        producer.setMqClientApiTimeout(60_000);
        producer.setHeartbeatBrokerInterval(1000);
        producer.setTransactionListener(new Decide());
        producer.start();
        // A producer sends heartbeats only to the brokers of topics that it has used.
        producer.send(new Message("shapes", new byte[1]), 60_000);
        Thread.currentThread().join();
    }
}
