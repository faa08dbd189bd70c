package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// This file checks signatures.

// skewMax is the time for which a copy of a request is valid, and the largest error of the sender's clock.
const skewMax = 5 * time.Minute

// scheme is a way to sign deliveries with HMAC-SHA256.
type scheme struct {
	headers  string // for the log
	key      func(secret string) ([]byte, error)
	claim    func(http.Header) claim
	describe func(http.Header, *delivery)
}

var schemes = map[string]scheme{
	"standard": {"webhook-id, webhook-timestamp and webhook-signature with v1, or the same with svix-", standardKey, standardClaim, describeStandard},
	"github":   {"X-Hub-Signature-256", plainKey, githubClaim, describeGitHub},
	"stripe":   {"Stripe-Signature with t and v1", plainKey, stripeClaim, describeStripe},
}

// claim is the signature in the headers of a request.
type claim struct {
	prefix string   // is signed before the body
	time   string   // seconds since 1970; empty: the scheme signs none
	sums   [][]byte // one must match; nil: a header is missing or malformed
}

func (c *claim) add(sum []byte, err error) {
	if err == nil && len(sum) == sha256.Size {
		c.sums = append(c.sums, sum)
	}
}

func plainKey(secret string) ([]byte, error) { return []byte(secret), nil }

func standardKey(secret string) ([]byte, error) {
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "="))
	if err != nil || len(key) == 0 {
		return nil, errors.New("want whsec_ and the key in base64")
	}
	return key, nil
}

// standardPrefix returns the beginning of the names of all three headers, so that the id of a delivery is
// always the signed one. Svix has its own names.
func standardPrefix(h http.Header) string {
	if h.Get("Webhook-Signature") == "" {
		return "svix-"
	}
	return "webhook-"
}

func standardClaim(h http.Header) claim {
	prefix := standardPrefix(h)
	id, c := h.Get(prefix+"id"), claim{time: h.Get(prefix + "timestamp")}
	if id == "" || c.time == "" {
		return claim{}
	}
	c.prefix = id + "." + c.time + "."
	for signature := range strings.FieldsSeq(h.Get(prefix + "signature")) {
		if sum, ok := strings.CutPrefix(signature, "v1,"); ok {
			c.add(base64.StdEncoding.DecodeString(sum))
		}
	}
	return c
}

func githubClaim(h http.Header) (c claim) {
	if sum, ok := strings.CutPrefix(h.Get("X-Hub-Signature-256"), "sha256="); ok {
		c.add(hex.DecodeString(sum))
	}
	return c
}

func stripeClaim(h http.Header) (c claim) {
	for part := range strings.SplitSeq(h.Get("Stripe-Signature"), ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(part), "="); name {
		case "t":
			c.time, c.prefix = value, value+"."
		case "v1":
			c.add(hex.DecodeString(value))
		}
	}
	if c.time == "" {
		return claim{}
	}
	return c
}

// verify returns nil if the hook's sender has made a request. It looks at the time last, so that only
// signed times reach the log.
func (h Hook) verify(header http.Header, body []byte, now time.Time) *refusal {
	c := h.scheme.claim(header)
	if c.sums == nil {
		return &refusal{badSignature, "the request has no signature of this scheme: want " + h.scheme.headers}
	}
	keys, err := h.keys()
	switch {
	case err != nil:
		return &refusal{badSecrets, err.Error()}
	case !c.matches(keys, body):
		return &refusal{badSignature, "no secret matches the signature: compare the secrets, and let no proxy change the body"}
	case c.time == "":
		return nil
	}
	seconds, err := strconv.ParseUint(c.time, 10, 40)
	if err != nil {
		return &refusal{badTime, fmt.Sprintf("the signed time is %.32q: want seconds since 1970", c.time)}
	}
	if off := now.Sub(time.Unix(int64(seconds), 0)).Abs(); off > skewMax {
		return &refusal{badTime, fmt.Sprintf("the signed time is %v off: want at most %v; check the clocks", off.Round(time.Second), skewMax)}
	}
	return nil
}

func (c *claim) matches(keys [][]byte, body []byte) bool {
	for _, key := range keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(c.prefix))
		mac.Write(body)
		want := mac.Sum(nil)
		for _, sum := range c.sums {
			if hmac.Equal(sum, want) {
				return true
			}
		}
	}
	return false
}
