'use strict';

const { Tally, check, setting } = require('../env');

function keyOf(user, secret = setting(`${user.toUpperCase()}_SECRET`, '')) {
  return { accessKeyId: user, accessKeySecret: secret };
}

/**
 * Two ordinary users of a closed cluster: "publisher" may only send, "subscriber" only consume. Topic and group are called
 * CLOSED_NAME. This client has no TLS.
 */
async function run(env) {
  const name = setting('CLOSED_NAME', '');
  const producer = await env.producer(keyOf('publisher'));
  for (const id of [ 'single', 'again' ]) {
    await env.sendOk(producer, env.message(name, 'tag', id));
  }
  const tally = new Tally();
  await env.listen(name, '*', (id, message) => {
    if (message.properties.RETRY_TOPIC) {
      tally.add('by way of the broker');
    }
    if (tally.add(id) && id === 'again') {
      throw new Error('not the first time');
    }
  }, { consumerGroup: name, ...keyOf('subscriber') });
  await env.await('both messages, and the retry', 60, () => tally.distinct === 3);
  if (!setting('CLOSED_CHECKS_KEYS', '')) {
    return 'sent and consumed with keys that nobody looks at';
  }

  // This client does not pass the broker's reason on.
  for (const key of [{}, keyOf('publisher', 'a guess'), keyOf('subscriber')]) {
    const said = await (await env.producer(key)).send(env.message(name, 'tag', 'refused')).catch(err => err.message);
    check(String(said).includes('still failed'), `${key.accessKeyId} was not refused: ${said}`);
  }
  return 'without TLS: sends, retry; 3 refusals';
}

module.exports = { run, timeoutS: 120 };
