// A preloaded library that makes calls hang, as a lost mount or name server does. While the file
// $HANGS/CALL.on exists, CALL blocks for every path or host name that contains one of its lines.
// A blocked call appends a byte to $HANGS/CALL.blocked. Names under ".test" resolve to 127.0.0.1.
//
// Bun makes most system calls without the C library, so seccomp passes them to a thread here.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// `path` is the index of the argument with the path, or -1 if the first one is a descriptor.
static const struct { int number; const char *name; int path; } CALLS[] = {
    {SYS_openat, "open", 1},     {SYS_read, "read", -1},       {SYS_pread64, "read", -1},
    {SYS_write, "write", -1},    {SYS_pwrite64, "write", -1},  {SYS_fsync, "fsync", -1},
    {SYS_close, "close", -1},    {SYS_fstat, "stat", -1},      {SYS_statx, "stat", -1},
    {SYS_mkdirat, "mkdir", 1},   {SYS_renameat, "rename", 1},  {SYS_unlinkat, "unlink", 1},
    {SYS_getdents64, "readdir", -1}, {SYS_fdatasync, "fdatasync", -1},
#ifdef SYS_mkdir
    {SYS_mkdir, "mkdir", 0},     {SYS_rename, "rename", 0},    {SYS_unlink, "unlink", 0},
#endif
};
#define CALL_COUNT (int)(sizeof CALLS / sizeof *CALLS)

static int open_control(const char *call, const char *suffix, int flags) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%s.%s", getenv("HANGS"), call, suffix);
  return open(path, flags, 0600);
}

static int hangs(const char *call, const char *subject) {
  char text[256] = {0};
  int control = open_control(call, "on", O_RDONLY);
  if (control < 0) return 0;
  read(control, text, sizeof text - 1);
  close(control);
  for (char *rest, *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
    if (strstr(subject, line) != NULL) return 1;
  }
  return 0;
}

static void count_blocked(const char *call) {
  int count = open_control(call, "blocked", O_WRONLY | O_CREAT | O_APPEND);
  write(count, ".", 1);
  close(count);
}

int getaddrinfo(const char *name, const char *service, const void *hints, void *result) {
  int (*next)(const char *, const char *, const void *, void *) = dlsym(RTLD_NEXT, "getaddrinfo");
  if (name == NULL || strstr(name, ".test") == NULL) return next(name, service, hints, result);
  if (hangs("lookup", name)) count_blocked("lookup");
  while (hangs("lookup", name)) usleep(50000);
  return next("127.0.0.1", service, hints, result);
}

static volatile int listener = -1;
static struct held { __u64 id; const char *call; char path[1024]; } held[256];

static void describe(const struct seccomp_notif *request, struct held *out) {
  int at = 0;
  while (CALLS[at].number != request->data.nr) at++;
  *out = (struct held){request->id, CALLS[at].name, {0}};
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", (int)request->data.args[0]);
  if (CALLS[at].path < 0) readlink(link, out->path, sizeof out->path - 1);
  else strncpy(out->path, (char *)request->data.args[CALLS[at].path], sizeof out->path - 1);
}

static void *supervise(void *unused) {
  while (listener < 0) usleep(100);
  for (int count = 0;;) {
    struct pollfd ready = {listener, POLLIN, 0};
    struct seccomp_notif request = {0};
    if (poll(&ready, 1, 50) > 0 && ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &request) == 0) {
      describe(&request, &held[count]);
      if (hangs(held[count].call, held[count].path)) count_blocked(held[count].call);
      count++;
    }
    for (int at = count - 1; at >= 0; at--) {
      if (hangs(held[at].call, held[at].path)) continue;
      struct seccomp_notif_resp reply = {held[at].id, 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE};
      ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
      held[at] = held[--count];
    }
  }
}

__attribute__((constructor)) static void install(void) {
  // The supervisor starts first, so that the filter does not apply to it.
  pthread_t supervisor;
  pthread_create(&supervisor, NULL, supervise, NULL);
  struct sock_filter filter[CALL_COUNT + 3] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0)};
  for (int at = 0; at < CALL_COUNT; at++) {
    filter[at + 1] =
        (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ, CALLS[at].number, CALL_COUNT - at, 0);
  }
  filter[CALL_COUNT + 1] = (struct sock_filter)BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW);
  filter[CALL_COUNT + 2] = (struct sock_filter)BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF);
  struct sock_fprog program = {CALL_COUNT + 3, filter};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener =
      syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
  if (listener < 0) perror("seccomp"), _exit(70);
}
