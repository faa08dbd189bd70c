package duplex_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/base/duplex"
)

func TestGatherSendsWaitingWritesTogetherAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe() // a read returns at most one write
		socket := duplex.Gather(near)
		defer socket.Close()

		var want []byte
		for n := range byte(100) {
			want = append(want, n, n)
			if _, err := socket.Write([]byte{n, n}); err != nil {
				t.Fatal(err)
			}
		}

		got, reads := []byte{}, 0
		for buffer := make([]byte, 1000); len(got) < len(want); reads++ {
			n, err := far.Read(buffer)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, buffer[:n]...)
		}
		if !bytes.Equal(got, want) || reads > 2 {
			t.Errorf("got %v in %d writes, want %v in at most 2", got, reads, want)
		}
	})
}

func TestGatherWaitsForRoomUntilTheSocketFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		socket, ended := duplex.Gather(near), make(chan error)
		written := 0
		go func() {
			var err error
			for megabyte := make([]byte, 1<<20); err == nil; written++ {
				_, err = socket.Write(megabyte)
			}
			ended <- err
		}()

		synctest.Wait()
		if written > 8 {
			t.Errorf("%d MiB wait for a side that does not read, want at most 8", written)
		}

		far.Close()
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Errorf("the write got %v, want net.ErrClosed", err)
		}
		if _, err := socket.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the read got %v, want the error of a closed socket", err)
		}
	})
}
