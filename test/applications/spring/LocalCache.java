// Keeps reading 8,000 keys through Lettuce's client-side cache, and prints their values whenever those change.
import io.lettuce.core.*;
import io.lettuce.core.support.caching.*;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;

public class LocalCache {
  public static void main(String[] args) throws InterruptedException {
    Set<Object> evicted = ConcurrentHashMap.newKeySet();
    var local = new ConcurrentHashMap<String, String>() {
      @Override
      public String remove(Object key) {
        evicted.add(key);
        return super.remove(key);
      }
    };
    var connection = RedisClient.create(System.getenv("REDIS_URL")).connect();
    var cache = ClientSideCaching.enable(CacheAccessor.forMap(local), connection, TrackingArgs.Builder.enabled());
    Set<String> shown = Set.of();
    while (true) {
      var values = new TreeSet<String>();
      for (int at = 0; at < 8000; at++) {
        var key = "product:" + at;
        evicted.remove(key);
        values.add(String.valueOf(cache.get(key)));
        // With any server, Lettuce can store a value just after it has handled its invalidation.
        if (evicted.contains(key)) local.remove(key);
      }
      if (!values.equals(shown)) System.out.println("cached " + values);
      shown = values;
      Thread.sleep(10);
    }
  }
}
