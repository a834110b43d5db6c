// Process 1 of a Job's container on Podman. It runs the Job's program, forwards signals to it, and
// exits with its code, except that a program that was asked to stop cannot exit with 0.
//
// Usage: mesh-init standard|custom PROGRAM [ARGUMENT...]
// The first argument says whether the image has a custom stop signal. If so, any signal is a stop.
//
// After a change, run `npm run build:init -w packages/host` and commit its output.

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

// These exit codes have the same meaning in a shell.
enum { CANNOT_RUN = 126, NOT_FOUND = 127, SIGNAL_BASE = 128 };

static void print(const char *text) {
  write(STDERR_FILENO, text, strlen(text));
}

static _Noreturn void fail_to_run(const char *name) {
  int error = errno;
  print("mesh-init: cannot run \"");
  print(name);
  print("\": ");
  print(strerror(error));
  print("\n");
  _exit(error == ENOENT ? NOT_FOUND : CANNOT_RUN);
}

// As process 1 would, the program leads its session and adopts orphans. An image's own tini prints
// a warning if it does not adopt them.
static pid_t start(char **command, const sigset_t *original_mask) {
  pid_t program = fork();
  if (program > 0) return program;
  if (program == 0) {
    setsid();
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    sigprocmask(SIG_SETMASK, original_mask, NULL);
    execvp(command[0], command);
  }
  fail_to_run(command[0]);
}

static bool is_standard_stop(int number) {
  return number == SIGINT || number == SIGQUIT || number == SIGTERM;
}

// A sender outside the container has no process id inside it.
static bool is_stop(const siginfo_t *info, bool has_custom_signal) {
  return info->si_pid == 0 && (is_standard_stop(info->si_signo) || has_custom_signal);
}

static int exit_code(int status, int stop_signal) {
  if (WIFSIGNALED(status)) {
    // Process 1 can survive this signal. The text is one line, because summaries show the last.
    if (stop_signal == 0 && is_standard_stop(WTERMSIG(status))) {
      print("mesh-init: a signal ended the program; if it signals itself, as with \"kill 0\", "
            "make it ignore that signal or, if it works on Docker, "
            "add its image to the agent's imagesWithoutInit\n");
    }
    return SIGNAL_BASE + WTERMSIG(status);
  }
  if (WEXITSTATUS(status) != 0 || stop_signal == 0) return WEXITSTATUS(status);
  print("mesh-init: the container was stopped, so the program's exit code 0 is not a success\n");
  return SIGNAL_BASE + stop_signal;
}

int main(int argc, char **argv) {
  if (argc < 3) {
    print("mesh-init: no command: give the Job one, or use an image that has one\n");
    return NOT_FOUND;
  }
  bool has_custom_signal = strcmp(argv[1], "custom") == 0;
  sigset_t all, original_mask;
  // sigfillset would omit the first real-time signal, which this C library reserves for threads.
  memset(&all, 0xff, sizeof all);
  sigprocmask(SIG_BLOCK, &all, &original_mask);
  pid_t program = start(argv + 2, &original_mask);

  for (int stop_signal = 0;;) {
    siginfo_t info;
    int number = sigwaitinfo(&all, &info);
    if (number == SIGCHLD) {
      int status;
      for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (child == program) return exit_code(status, stop_signal);
      }
    } else if (number > 0) {
      if (stop_signal == 0 && is_stop(&info, has_custom_signal)) stop_signal = number;
      kill(program, number);
    }
  }
}
