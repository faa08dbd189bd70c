//go:build integration

package server

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestSingleServerHasItsFormatWhenItIsReady(t *testing.T) {
	t.Parallel()
	pools := []string{"tugs"}
	for name, test := range map[string]struct {
		data   string // it has the run "open"
		config Config
		want   int
	}{
		"from format 3":            {"kiosk-format3", Config{}, msg.FormatNewest},
		"from format 6":            {"kiosk-format6", Config{}, msg.FormatNewest},
		"from format 6 with pools": {"kiosk-format6", Config{Pools: pools}, msg.FormatNewest},
		"from format 7":            {"kiosk-format7", Config{}, msg.FormatNewest},
		"format 3 is not kept":     {"kiosk-format3", Config{KeepFormat: true}, msg.FormatServedMin},
		"format 6 is not kept":     {"kiosk-format6", Config{KeepFormat: true}, msg.FormatServedMin},
		"format 7 is not kept":     {"kiosk-format7", Config{KeepFormat: true}, msg.FormatServedMin},
	} {
		t.Run(name, func(t *testing.T) {
			test.config.DataDir = storedData(t, test.data)
			s := openKiosk(t, test.config)

			s.wantFormatNow(test.want)
			wantDistinct(t, s.finish("open", "ann"))
			s.mustEnd()
		})
	}
}

func TestKeepFormatDoesNotLowerTheFormat(t *testing.T) {
	t.Parallel()
	c := Config{DataDir: t.TempDir(), Partitions: 1}
	s := openKiosk(t, c)
	s.begin("open")
	s.mustEnd()

	c.KeepFormat = true
	s = openKiosk(t, c)
	s.wantFormatNow(msg.FormatNewest)
	wantDistinct(t, s.finish("open", "ann"))
	s.mustEnd()
}
