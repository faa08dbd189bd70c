//go:build !linux

package launcher

import "syscall"

// dieWithParent does nothing: only Linux can kill a process with its parent.
func dieWithParent(*syscall.SysProcAttr) {}
