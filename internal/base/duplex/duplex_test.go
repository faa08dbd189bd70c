package duplex

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

func frame(body []byte) func([]byte) []byte {
	return func(b []byte) []byte { return append(b, body...) }
}

func TestFramesArriveInOrderAndAreWrittenTogether(t *testing.T) {
	near, far := net.Pipe()
	sender, sizes := New(near), []int{0, 1, readBytes, readBytes + 1, 3, 100 << 10}
	for i, size := range sizes {
		sender.Ping()
		if !sender.Post(frame(bytes.Repeat([]byte{byte(i)}, size))) {
			t.Fatalf("no room for frame %d", i)
		}
	}
	sender.End()
	go func() { _ = sender.Run(0, nil) }()
	count := 0
	err := New(far).Run(100<<10, func(body []byte) error {
		if !bytes.Equal(body, bytes.Repeat([]byte{byte(count)}, sizes[count])) {
			t.Errorf("frame %d has %d other bytes", count, len(body))
		}
		count++
		return nil
	})
	if !errors.Is(err, io.EOF) || count != len(sizes) || sender.Writes() != 1 {
		t.Errorf("got %v after %d frames in %d writes, want the end after %d in one", err, count, sender.Writes(), len(sizes))
	}
}

func TestSendersGetNoRoomWhileTheOtherSideDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c, body, posted, sent := New(near), frame(make([]byte, 1<<20)), 0, false
		go func() { _ = c.Run(0, nil) }()
		for ; c.Post(body) && posted < 100; posted++ {
			synctest.Wait()
		}
		go func() { c.Send(body); sent = true }()
		if synctest.Wait(); posted != 1+unwrittenMax>>20 || sent {
			t.Errorf("Post took %d frames, and Send has returned: %v", posted, sent)
		}
		go func() { _, _ = io.Copy(io.Discard, far) }()
		if synctest.Wait(); !sent {
			t.Error("Send waits although the other side reads")
		}
		c.Close()
	})
}

func TestMalformedHeadEndsTheConnection(t *testing.T) {
	for _, head := range []string{"\x00\x00\x00\x00\x0d", "\x00\x00\x00\x0c\x0d", "\xff\xff\xff\xff\x0d", "\x00\x00\x00\x01\x01", "GET /"} {
		for _, sent := range []string{head, "\x00\x00\x00\x01\x0d" + head + "eleven byte"} {
			near, far := net.Pipe()
			go func() { _, _ = io.WriteString(far, sent) }()
			if err := New(near).Run(10, func([]byte) error { return nil }); err == nil || !strings.Contains(err.Error(), "malformed frame") {
				t.Errorf("%q: got %v, want a malformed frame", sent, err)
			}
		}
	}
}
