// The delays of each server, in a file that simulation.ts changes while the servers run.
#include <err.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define SERVERS_MAX 9

struct server {
  _Atomic int fixed_us, varying_us, stall_us, round_trip_us, pid;
};

static struct server *map_servers(const char *path) {
  int file = open(path, O_RDWR);
  struct server *servers = mmap(NULL, SERVERS_MAX * sizeof *servers, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (servers == MAP_FAILED) err(1, "%s", path);
  close(file);
  return servers;
}
