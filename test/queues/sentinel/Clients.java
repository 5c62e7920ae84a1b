// Counts through Sentinel clients. See sentinel.test.ts.
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.util.LinkedHashSet;
import java.util.function.Function;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.RedisSentinelClient;

class Clients {
    public static void main(String[] args) {
        var key = args[0];
        var nodes = new LinkedHashSet<HostAndPort>();
        for (int at = 1; at < args.length; at++) nodes.add(new HostAndPort("localhost", Integer.parseInt(args[at])));

        var login = DefaultJedisClientConfig.builder().password(key).build();
        var pool = new JedisSentinelPool("insi", nodes, login, login);
        count("JedisSentinelPool", name -> {
            try (var jedis = pool.getResource()) {
                return jedis.incr(name) + " read " + jedis.get(name);
            }
        });
        var jedis = RedisSentinelClient.builder().masterName("insi").sentinels(nodes).clientConfig(login).sentinelClientConfig(login).build();
        count("RedisSentinelClient", name -> jedis.incr(name) + " read " + jedis.get(name));

        var builder = RedisURI.builder().withSentinelMasterId("insi").withPassword(key.toCharArray());
        for (var node : nodes) builder.withSentinel(node.getHost(), node.getPort(), key);
        var lettuce = RedisClient.create();
        var plain = lettuce.connect(builder.build()).sync();
        count("Lettuce", name -> plain.incr(name) + " read " + plain.get(name));
        var following = MasterReplica.connect(lettuce, StringCodec.UTF8, builder.build()).sync();
        count("Lettuce-MasterReplica", name -> following.incr(name) + " read " + following.get(name));

        var config = new Config().setPassword(key);
        var servers = config.useSentinelServers().setMasterName("insi").setSentinelPassword(key);
        for (var node : nodes) servers.addSentinelAddress("redis://" + node);
        var redisson = Redisson.create(config);
        // A bucket is read from a replica.
        var text = org.redisson.client.codec.StringCodec.INSTANCE;
        count("Redisson", name -> redisson.getAtomicLong(name).incrementAndGet() + " read " + redisson.getBucket(name, text).get());
    }

    static void count(String name, Function<String, String> step) {
        new Thread(() -> {
            while (true) {
                try {
                    Thread.sleep(200);
                    System.out.println(name + " wrote " + step.apply(name) + ";");
                } catch (Exception error) {
                    System.out.println(name + ": " + error);
                }
            }
        }).start();
    }
}
