//go:build cgo && linux

package shortage

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

static void confine(int block_bytes) {
#ifdef M_MMAP_THRESHOLD
	mallopt(M_MMAP_THRESHOLD, block_bytes);
#endif
}
*/
import "C"

// hasForeignMemory reports whether the store's buffers and the stacks of threads are outside Go's runtime.
const hasForeignMemory = true

// confineForeignMemory makes glibc unmap the large blocks that the store has freed, which a resource limit would count.
// The stacks of threads count too, but keep their size: the program's own C code may need it.
func confineForeignMemory() {
	const blockBytes = 128 << 10 // glibc begins with this threshold, and raises it unless it is set
	C.confine(blockBytes)
}
