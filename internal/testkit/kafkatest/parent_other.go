//go:build !linux

package kafkatest

import "syscall"

// withParent returns nil: only Linux can kill a process with its parent.
func withParent() *syscall.SysProcAttr { return nil }
