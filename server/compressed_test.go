//go:build integration

package server

import (
	"bytes"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/embedded"
)

// Goal: large records are compressed only where that is safe. Method: a run gets a
// large signal, and the log shows whether its record has shrunk.

func TestLargeRecordsAreCompressedOnlyInPlainData(t *testing.T) {
	t.Parallel()
	payer := strings.Repeat("payer ", 5000)
	for name, c := range map[string]struct {
		config     Config
		compressed bool
	}{
		"new data":  {Config{}, true},
		"encrypted": {Config{EncryptionKeys: keyFile(t, "one")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.config.DataDir, c.config.Partitions = t.TempDir(), 1
			s := openKiosk(t, c.config)
			s.begin("large")
			s.finish("large", payer)
			endAll(t, s.runningServer)
			size, readable := 0, false
			for frame, err := range embedded.Frames(c.config.DataDir) {
				if err != nil {
					t.Fatal(err)
				}
				size += len(frame.Payload)
				readable = readable || bytes.Contains(frame.Payload, []byte("checkout"))
			}
			if compressed := size < len(payer); compressed != c.compressed || readable != (c.config.EncryptionKeys == "") {
				t.Errorf("the log has %d bytes, and is readable: %v; want it compressed: %v", size, readable, c.compressed)
			}
		})
	}
}
