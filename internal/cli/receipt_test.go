//go:build integration

package cli

import (
	"strings"
	"testing"
)

func TestReceiptIsSetAndShown(t *testing.T) {
	const url = "http://127.0.0.1:1" // nothing is posted
	c, _ := serveFeed(t, url)
	for _, line := range []string{"feed endpoint set inbox k --unsigned", "topic subscribe t s"} {
		for setting, want := range map[string]string{"required": url + " (receipt required)", "none": url + "  ", "": "want required or none"} {
			if got := runAt(t, c.address, "", append(strings.Fields(line), "--url", url, "--receipt", setting)...); !strings.Contains(got.stdout+got.stderr, want) {
				t.Errorf("%s with %q: got %+v, want %q", line, setting, got, want)
			}
		}
	}
}
