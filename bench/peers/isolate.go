//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

// isolatedVariable has the installations, as JSON, for the process that isolate starts.
const isolatedVariable = "HOLDFAST_PEERS_ISOLATED"

const exitNoLoopback = 3

var (
	errNoLoopback = errors.New("cannot create a network namespace")
	errReported   = errors.New("the isolated process has reported its error")
)

// isolate runs this program again, in a network that has only loopback. Restate asks GitHub for its
// latest release at each start, and has no setting against that.
func isolate(ctx context.Context, installed map[string]installation) error {
	text, err := json.Marshal(installed)
	if err != nil {
		return err
	}
	self := launcher.Self(os.Args[1:]...)
	c := exec.CommandContext(ctx, self[0], self[1:]...)
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), isolatedVariable+"="+string(text)), os.Stdout, os.Stderr
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	if a := c.SysProcAttr; os.Getuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getuid(), HostID: os.Getuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getgid(), HostID: os.Getgid(), Size: 1}}
		a.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN}
	}
	runtime.LockOSThread() // Pdeathsig belongs to the thread
	defer runtime.UnlockOSThread()
	if err := c.Start(); err != nil {
		return errors.Join(errNoLoopback, err)
	}
	err = c.Wait()
	switch c.ProcessState.ExitCode() {
	case 1:
		return errReported
	case exitNoLoopback:
		return errNoLoopback
	}
	return err
}

// raiseLoopback turns on the interface, which is down in a new namespace.
func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
