# The jobs of a Sidekiq worker. As a program, it is their producer: `ruby sidekiq-jobs.rb features|load|steady`. Sidekiq reads REDIS_URL.
require 'sidekiq'
require 'sidekiq/api'

Redis.silence_deprecations = true
# By default, Sidekiq gives up on a reply after 5 seconds. On a busy machine, a failover can take longer.
Sidekiq.redis = { network_timeout: 60 }
# Otherwise, the worker waits up to 15 seconds before it looks for delayed jobs.
# Sidekiq 6.5 prints a warning if `options` is used, and 6.4 has nothing else.
(Sidekiq.respond_to?(:[]=) ? Sidekiq : Sidekiq.options)[:poll_interval_average] = 0.2
Sidekiq.configure_server do |config|
  config.death_handlers << ->(job, error) { report('failure', "#{error.message} after #{job['retry_count']} retry") }
end

def report(list, value) = Sidekiq.redis { |redis| redis.rpush(list, value) }
def wait_for(list) = Sidekiq.redis { |redis| redis.blpop(list).last }

class Report
  include Sidekiq::Worker
  def perform(list, value) = report(list, value)
end

class Broken
  include Sidekiq::Worker
  sidekiq_options retry: 1
  sidekiq_retry_in { 1 }
  def perform = raise('broken')
end

class Show
  include Sidekiq::Worker
  def perform(number) = warn("ran #{number};")
end

# Keeps adding jobs, whatever goes wrong.
def steady
  (0..).each do |number|
    sleep 0.05
    number.even? ? Show.perform_async(number) : Show.perform_in(0.5, number)
    warn "added #{number};"
  rescue StandardError => e
    warn "refused #{e}"
  end
end

def features
  Broken.perform_async
  Report.perform_async('result', 1)
  Report.perform_in(1, 'delayed', 2)
  %w[result delayed failure].each { |list| puts "#{list}: #{wait_for(list)}" }
  puts "kept: #{Sidekiq::DeadSet.new.map(&:klass).join}"
  puts "workers: #{Sidekiq::ProcessSet.new.size}"
end

# Prints a line whenever all ten jobs of a batch are done, so a lost job stops it.
def produce
  $stdout.sync = true
  (0..).each_slice(10) do |numbers|
    numbers.each { |number| Report.perform_async('load', number) }
    done = numbers.map { wait_for('load').to_i }
    abort "#{done} instead of #{numbers}" unless done.sort == numbers
    puts 'done'
  end
end

send(ARGV[0] == 'load' ? :produce : ARGV[0]) if $PROGRAM_NAME == __FILE__
