package live

import "syscall"

// yieldProcessor lets other processes run, such as a peer on this machine, and reports whether it can.
func yieldProcessor() bool {
	_, _, failure := syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
	return failure == 0
}
