/* Runs a program as on a machine of its own whose volume is NFS without the lock service. Locks on files fail with
 * ENOLCK. A lock on a directory never reaches the server, so it succeeds and keeps no other machine out. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action) BPF_STMT(BPF_RET, action)
#define ASK_IF(value) BPF_JUMP(BPF_JMP | BPF_JEQ, value, 0, 1), RETURN(SECCOMP_RET_USER_NOTIF)
#define ALLOW_UNLESS(value) BPF_JUMP(BPF_JMP | BPF_JEQ, value, 1, 0), RETURN(SECCOMP_RET_ALLOW)

/* A filter sees only the number of a descriptor, so a second process looks at what it is. */
static void answer_next(int listener) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call)) return;

    char path[64];
    struct stat about;
    snprintf(path, sizeof path, "/proc/%u/fd/%d", call.pid, (int)call.data.args[0]);
    int is_directory = stat(path, &about) == 0 && S_ISDIR(about.st_mode);

    struct seccomp_notif_resp answer = {.id = call.id, .error = is_directory ? 0 : -ENOLCK};
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
}

int main(int count, char **words) {
    struct sock_filter steps[] = {
        LOAD(nr), ASK_IF(SYS_flock), ALLOW_UNLESS(SYS_fcntl),
        LOAD(args[1]), ASK_IF(F_GETLK), ASK_IF(F_SETLK), ASK_IF(F_SETLKW),
        ASK_IF(F_OFD_GETLK), ASK_IF(F_OFD_SETLK), ASK_IF(F_OFD_SETLKW), RETURN(SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};

    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
    if (listener < 0) {
        perror("seccomp");
        return 2;
    }

    pid_t program = getpid();
    if (fork()) return execv(words[1], words + 1);

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (getppid() == program) answer_next(listener);
    return 0;
}
