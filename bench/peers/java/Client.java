import java.nio.ByteBuffer;
import java.util.function.Consumer;

/** One producer and one consumer of a client library, on one topic. Its constructor takes the settings of `open`. */
interface Client {
    /** Returns how many sends the driver may leave unanswered. */
    int pendingMax();

    /** Sends asynchronously. Any thread calls `done`, with null or with the failure. */
    void send(byte[] body, Consumer<Object> done) throws Exception;

    /** Starts a new consumer group at the topic's beginning. Any thread calls `receiver`. */
    void subscribe(Consumer<ByteBuffer> receiver) throws Exception;

    void close() throws Exception;
}
