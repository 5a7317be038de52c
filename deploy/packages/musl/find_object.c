/* A GCC built for glibc 2.35 or newer finds unwind tables with _dl_find_object, which musl lacks. Without them, a panic
 * in one task would abort the server. A static program has one table, so the address does not matter. */
#define _GNU_SOURCE
#include <dlfcn.h>

#ifdef DLFO_EH_SEGMENT_TYPE
extern char __GNU_EH_FRAME_HDR[];

int _dl_find_object(void *address, struct dl_find_object *result) {
    *result = (struct dl_find_object){.dlfo_eh_frame = __GNU_EH_FRAME_HDR};
    return 0;
}
#endif
