// Keeps reading a key through the client-side cache of Jedis, and prints each new value that comes from that cache.
import java.net.URI;
import redis.clients.jedis.*;
import redis.clients.jedis.csc.*;
import redis.clients.jedis.util.JedisURIHelper;

public class JedisCache {
  public static void main(String[] args) throws InterruptedException {
    var uri = URI.create(System.getenv("REDIS_URL"));
    var config = DefaultJedisClientConfig.builder().password(JedisURIHelper.getPassword(uri)).resp3().timeoutMillis(60_000).build();
    var cache = CacheFactory.getCache(CacheConfig.builder().build());
    var client = RedisClient.builder().hostAndPort(uri.getHost(), uri.getPort()).clientConfig(config).cache(cache).build();
    String shown = null;
    while (true) {
      long hitCount = cache.getStats().getHitCount();
      String price = String.valueOf(client.get("price"));
      boolean isCached = cache.getStats().getHitCount() > hitCount;
      if (isCached && !price.equals(shown)) {
        System.out.println("cached " + price);
        shown = price;
      }
      Thread.sleep(10);
    }
  }
}
