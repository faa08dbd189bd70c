//go:build integration

package outbox_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	driver "github.com/holdfast-io/holdfast/internal/frontend/outbox"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/outbox"
)

func TestParametersOfTheURLTakeEffect(t *testing.T) {
	r := newRig(t, nil, false)
	r.execute(`CREATE SCHEMA "a+b"; SET LOCAL search_path = "a+b";` + outbox.Schema)
	for query, want := range map[string]string{
		"channel_binding=prefer":               "<nil>",
		"channel_binding=require":              "channel binding",
		"options=-c%20search_path%3D%22a+b%22": "<nil>",
		"options=-c%20search_path%3Dnone":      "create the tables",
	} {
		conn, err := driver.Open(broker.Config{URL: r.url + "?" + query})
		must(t, err)
		_, err = conn.Bounds(t.Context(), "signups", time.Time{})
		conn.Close()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", query, err, want)
		}
	}
}
