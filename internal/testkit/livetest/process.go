package livetest

import (
	"context"
	"os/exec"
	"runtime"
)

// Spawn starts a command that, on Linux, ends with the process of the test. The context ends with the command,
// and has its error as the cause. The function kills the command, and waits for it.
func Spawn(command *exec.Cmd) (running context.Context, kill func(), err error) {
	command.SysProcAttr = withParent()
	running, end := context.WithCancelCause(context.Background())
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // see withParent
		err := command.Start()
		if started <- err; err == nil {
			err = command.Wait()
		}
		end(err)
	}()
	if err := <-started; err != nil {
		return nil, nil, err
	}
	return running, func() {
		_ = command.Process.Kill() // it may have ended
		<-running.Done()
	}, nil
}
