/* Runs a program for which flock() and the locks of fcntl() fail with ENOLCK. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IS(value, yes, no) BPF_JUMP(BPF_JMP | BPF_JEQ, value, yes, no)
int main(int count, char **words) {
    struct sock_filter steps[] = {
        LOAD(nr), IS(SYS_flock, 4, 0), IS(SYS_fcntl, 0, 4), LOAD(args[1]), IS(F_OFD_SETLK, 1, 0), IS(F_SETLK, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | ENOLCK), BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {8, steps};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) || execv(words[1], words + 1);
}
