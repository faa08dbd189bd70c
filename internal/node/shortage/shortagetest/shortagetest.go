// Package shortagetest makes a server in the process of a test short of memory.
//
// Invariants:
//
//  1. The shortage is real: the server measures a large value, whose pages nothing touches.
//  2. It concerns the whole process, so the test must not run in parallel with others.
package shortagetest

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

// LimitBytes is the limit at which Hoard causes a shortage.
const LimitBytes = 512 << 20

// patience is far longer than a server needs to see a change.
const patience = time.Minute

// Limit has the effect of GOMEMLIMIT on the servers that the test starts afterwards.
func Limit(t *testing.T) {
	before := debug.SetMemoryLimit(LimitBytes)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
}

// Hoard takes memory, and waits until the servers at the addresses are short of it. The function
// free waits until they are not.
func Hoard(t *testing.T, addresses ...string) (free func()) {
	t.Helper()
	hoard := make([]byte, LimitBytes/8*5)
	await(t, addresses, "1")
	return func() {
		t.Helper()
		runtime.KeepAlive(hoard)
		hoard = nil
		await(t, addresses, "0")
	}
}

func await(t *testing.T, addresses []string, short string) {
	t.Helper()
	runtime.GC()
	end := time.Now().Add(patience)
	for _, address := range addresses {
		for !bytes.Contains(metrics(t, address), []byte("\nholdfast_memory_short "+short)) {
			if time.Now().After(end) {
				t.Fatalf("holdfast_memory_short of %s is not %s after %v", address, short, patience)
			}
			<-time.After(20 * time.Millisecond)
		}
	}
}

func metrics(t *testing.T, address string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
