// Keeps creating short sessions for the user in the key `user`, and prints those that expire.
import java.time.Duration;
import org.springframework.context.annotation.*;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.SessionExpiredEvent;

@Configuration(proxyBeanMethods = false)
@EnableRedisIndexedHttpSession
public class Sessions {
  static final String USER = RedisIndexedSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

  @Bean
  LettuceConnectionFactory connections() {
    return new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(System.getenv("REDIS_URL")));
  }

  @EventListener
  void onExpired(SessionExpiredEvent event) {
    System.out.println("expired " + event.getSession().getAttribute(USER));
  }

  public static void main(String[] args) throws InterruptedException {
    Thread.currentThread().setContextClassLoader(Sessions.class.getClassLoader());
    var context = new AnnotationConfigApplicationContext(Sessions.class);
    var sessions = context.getBean(RedisIndexedSessionRepository.class);
    var redis = new StringRedisTemplate(context.getBean(LettuceConnectionFactory.class));
    while (true) {
      var session = sessions.createSession();
      session.setAttribute(USER, redis.opsForValue().get("user"));
      session.setMaxInactiveInterval(Duration.ofSeconds(2));
      sessions.save(session);
      Thread.sleep(500);
    }
  }
}
