/* Preloaded into each process of a benchmark. Adds DELAY_MS to each sync, and to each write that syncs (O_DSYNC). */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#define DELAYED(result, name, isSync, parameters, arguments) \
  result name parameters {                                   \
    static result(*next) parameters;                         \
    if (!next) next = dlsym(RTLD_NEXT, #name);               \
    if (isSync) usleep(DELAY_MS * 1000);                     \
    return next arguments;                                   \
  }
#define WRITES_THROUGH (fcntl(fd, F_GETFL) & O_DSYNC)

DELAYED(int, fsync, 1, (int fd), (fd))
DELAYED(int, fdatasync, 1, (int fd), (fd))
DELAYED(ssize_t, pwrite, WRITES_THROUGH, (int fd, const void *data, size_t n, off_t at), (fd, data, n, at))
DELAYED(ssize_t, pwrite64, WRITES_THROUGH, (int fd, const void *data, size_t n, off64_t at), (fd, data, n, at))
DELAYED(ssize_t, pwritev, WRITES_THROUGH, (int fd, const struct iovec *data, int n, off_t at), (fd, data, n, at))
DELAYED(ssize_t, pwritev64, WRITES_THROUGH, (int fd, const struct iovec *data, int n, off64_t at), (fd, data, n, at))
