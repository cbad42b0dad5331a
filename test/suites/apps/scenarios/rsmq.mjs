// rsmq. Needs atomic changes of several keys, hashes, sets, sorted sets.
import RedisSMQ from "rsmq";
import { assert, done, host, port, port2, prefix, step, until } from "../helpers.mjs";

const [producer, consumer] = [port, port2].map((at) => new RedisSMQ({ host, port: at, ns: prefix }));
const qname = "mail";

step("create a queue");
assert.equal(await producer.createQueueAsync({ qname }), 1);
assert.deepEqual(await consumer.listQueuesAsync(), [qname]);

step("send, receive, delete");
const id = await producer.sendMessageAsync({ qname, message: "hello" });
const received = await until("the message", async () => {
  const message = await consumer.receiveMessageAsync({ qname });
  return message.id && message;
});
assert.deepEqual([received.id, received.message, received.rc], [id, "hello", 1]);
assert.deepEqual(await consumer.receiveMessageAsync({ qname }), {});

step("a message returns after its visibility timeout");
await consumer.changeMessageVisibilityAsync({ qname, id, vt: 1 });
await until("the second delivery", async () => (await consumer.receiveMessageAsync({ qname })).rc === 2);
assert.equal(await consumer.deleteMessageAsync({ qname, id }), 1);

step("attributes, and delete the queue");
const { msgs, totalsent, totalrecv } = await producer.getQueueAttributesAsync({ qname });
assert.deepEqual([msgs, totalsent, totalrecv], [0, 1, 2]);
assert.equal(await producer.deleteQueueAsync({ qname }), 1);
assert.deepEqual(await consumer.listQueuesAsync(), []);
done();
