// Usage: slow-disk CONTROL PROGRAM [ARGUMENT...]
//
// Runs PROGRAM under this process ID, and replaces each fsync and fdatasync of all its threads with
// a wait. Bun and Go bypass the C library, so seccomp passes the calls to a child process.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define HELD_MAX 256
#define STALL_POLL_MS 5

// The file CONTROL, which slow-disk.ts also maps.
struct control { int sync_ms, is_stalled, main_thread_syncs; };

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static int intercept_syncs(void) {
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  // As with a real sync, a runtime's own signals must not restart the wait.
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (listener < 0) err(2, "seccomp (Linux 5.19 or later is required)");
  return listener;
}

static void delay_syncs(int listener, pid_t program, volatile struct control *control) {
  struct { __u64 id; double due_ms; } held[HELD_MAX];
  int count = 0;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  while (getppid() == program) {
    double wait_ms = 500;
    for (int at = count - 1; at >= 0; at--) {
      double left_ms = control->is_stalled ? STALL_POLL_MS : held[at].due_ms - now_ms();
      if (left_ms <= 0) {
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = held[at].id});
        held[at] = held[--count];
      } else if (left_ms < wait_ms) wait_ms = left_ms;
    }
    struct pollfd ready = {listener, count < HELD_MAX ? POLLIN : 0};
    struct seccomp_notif call = {0};
    ppoll(&ready, 1, &(struct timespec){0, wait_ms * 1e6}, NULL);
    if (!(ready.revents & POLLIN) || ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call)) continue;
    held[count].id = call.id;
    held[count++].due_ms = now_ms() + control->sync_ms;
    if (call.pid == program) control->main_thread_syncs++;
  }
}

int main(int argc, char **argv) {
  if (argc < 3) errx(2, "usage: slow-disk CONTROL PROGRAM [ARGUMENT...]");
  int file = open(argv[1], O_RDWR | O_CLOEXEC);
  void *control = mmap(NULL, sizeof(struct control), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (control == MAP_FAILED) err(2, "%s", argv[1]);
  int listener = intercept_syncs();
  pid_t program = getpid(), child = fork();
  if (child < 0) err(2, "fork");
  if (child > 0) {
    execvp(argv[2], argv + 2);
    err(2, "%s", argv[2]);
  }
  delay_syncs(listener, program, control);
}
