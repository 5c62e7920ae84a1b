// Counts through Sentinel clients. See sentinel.test.ts.
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.function.Function;
import java.util.function.Supplier;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.RedisSentinelClient;

class Clients {
    static final String NAME = "insi-cluster";
    static final LinkedHashSet<HostAndPort> nodes = new LinkedHashSet<>();
    static String key;

    public static void main(String[] args) {
        key = args[0];
        for (int at = 1; at < args.length; at++) nodes.add(new HostAndPort("localhost", Integer.parseInt(args[at])));
        count("JedisSentinelPool", () -> pool(NAME));
        count("JedisSentinelPool-other-name", () -> pool("insi"));
        count("RedisSentinelClient", Clients::jedis);
        count("Lettuce", () -> lettuce(NAME, false));
        count("Lettuce-MasterReplica", () -> lettuce(NAME, true));
        count("Lettuce-MasterReplica-other-name", () -> lettuce("insi", true));
        count("Redisson", Clients::redisson);
    }

    static Function<String, String> pool(String master) {
        var login = DefaultJedisClientConfig.builder().password(key).build();
        var pool = new JedisSentinelPool(master, nodes, login, login);
        return name -> {
            try (var jedis = pool.getResource()) {
                return jedis.incr(name) + " read " + jedis.get(name);
            }
        };
    }

    static Function<String, String> jedis() {
        var login = DefaultJedisClientConfig.builder().password(key).build();
        var jedis = RedisSentinelClient.builder().masterName(NAME).sentinels(nodes).clientConfig(login).sentinelClientConfig(login).build();
        return name -> jedis.incr(name) + " read " + jedis.get(name);
    }

    static Function<String, String> lettuce(String master, boolean follows) {
        var builder = RedisURI.builder().withSentinelMasterId(master).withPassword(key.toCharArray());
        for (var node : nodes) builder.withSentinel(node.getHost(), node.getPort(), key);
        var client = RedisClient.create();
        var commands = (follows ? MasterReplica.connect(client, StringCodec.UTF8, builder.build()) : client.connect(builder.build())).sync();
        return name -> commands.incr(name) + " read " + commands.get(name);
    }

    static Function<String, String> redisson() {
        var config = new Config().setPassword(key);
        var servers = config.useSentinelServers().setMasterName(NAME).setSentinelPassword(key);
        for (var node : nodes) servers.addSentinelAddress("redis://" + node);
        var redisson = Redisson.create(config);
        // A bucket is read from a replica.
        var text = org.redisson.client.codec.StringCodec.INSTANCE;
        return name -> redisson.getAtomicLong(name).incrementAndGet() + " read " + redisson.getBucket(name, text).get();
    }

    static void count(String name, Supplier<Function<String, String>> connect) {
        if (!List.of(System.getenv().getOrDefault("CLIENTS", name).split(",")).contains(name)) return;
        var step = connect.get();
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
