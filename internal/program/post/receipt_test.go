package post

import (
	"errors"
	"testing"
)

func TestRequiredReceiptMustBeTheIDOfThePost(t *testing.T) {
	for _, c := range []struct {
		setting, headers string
		want             error
	}{
		{"", "", nil},
		{"", "Webhook-Receipt: 2\r\n", nil},
		{ReceiptRequired, "webhook-receipt: 1\r\n", nil},
		{ReceiptRequired, "", errNoReceipt},
		{ReceiptRequired, "Webhook-Id: 1\r\n", errNoReceipt},
		{ReceiptRequired, "Webhook-Receipt: 2\r\n", errWrongReceipt},
	} {
		inNetwork(t, func(t *testing.T, n *network) {
			n.response = "HTTP/1.1 204 OK\r\n" + c.headers + "\r\n"
			if got := n.Post(t.Context(), Request{URL: "http://hooks.example/", ID: "1", Receipt: c.setting}); !errors.Is(got, c.want) {
				t.Errorf("%q with %q: got %v, want %v", c.setting, c.headers, got, c.want)
			}
		})
	}
}
