package post

import (
	"errors"
	"fmt"
	"net/http"
)

// This file checks that an answer comes from the receiver, and not from a server in front of it
// (docs/design/feeds.md#receipts-of-webhooks).

// HeaderReceipt is the header in which a receiver returns the Webhook-Id. Its name differs, because a proxy may echo headers.
const HeaderReceipt = "Webhook-Receipt"

// The settings for receipts. An empty one keeps the present setting.
const (
	ReceiptRequired = "required"
	ReceiptNone     = "none"
)

var (
	errNoReceipt    = errors.New("the answer lacks the header " + HeaderReceipt + ": it may be another server's, or the receiver must return the Webhook-Id in it")
	errWrongReceipt = errors.New("the header " + HeaderReceipt + " of the answer is not the Webhook-Id of the post: the answer may be from a cache")
)

// CheckReceipt returns an error unless a text is a setting for receipts, or empty.
func CheckReceipt(setting string) error {
	if setting != "" && setting != ReceiptRequired && setting != ReceiptNone {
		return fmt.Errorf("receipt is %.32q: want %s or %s", setting, ReceiptRequired, ReceiptNone)
	}
	return nil
}

// checkAnswer returns an error unless the headers of a 2xx prove the delivery, or the request needs no proof.
func (r *Request) checkAnswer(header http.Header) error {
	switch receipt := header.Get(HeaderReceipt); {
	case r.Receipt != ReceiptRequired, receipt == r.ID:
		return nil
	case receipt == "":
		return errNoReceipt
	}
	return errWrongReceipt
}

// NextReceipt returns the stored setting after a request with another. It is ReceiptRequired or empty.
func NextReceipt(stored, asked string) string {
	switch asked {
	case "":
		return stored
	case ReceiptNone:
		return ""
	}
	return asked
}
