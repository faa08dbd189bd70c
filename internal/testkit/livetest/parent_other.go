//go:build !linux

package livetest

import "syscall"

// withParent returns nil: only Linux can kill a process with its parent.
func withParent() *syscall.SysProcAttr { return nil }
