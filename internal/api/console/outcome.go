package console

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
)

// This file brings the outcome of an action to the next page. A cookie carries it, because another node may serve that
// page, and because no erasure could reach a copy in a node's memory.

const (
	// outcomeBytesMax keeps the head of the redirect within the 4 KiB that proxies buffer by default.
	outcomeBytesMax = 2048
	// outcomeSeconds limits the life of a cookie whose page the browser never asks for.
	outcomeSeconds = 60
	// confirmationsKept is the number of the last confirmations that this node recognises. The
	// idempotency keys of their requests cover older ones, and other nodes.
	confirmationsKept = 256
)

// carried is the content of the cookie.
type carried struct {
	Once    string // the parameter "done" of the page that shows it
	Outcome *outcome
}

// report redirects to a page, which shows an outcome once. If no cookie can carry the outcome, it shows the page itself.
func (v *visit) report(o *outcome, once, address string) error {
	text, err := json.Marshal(carried{once, o}) // fails for a result that was cut
	if value := base64.RawURLEncoding.EncodeToString(text); err == nil && len(value) <= outcomeBytesMax {
		v.setCookie(cookieName(v.r, "outcome"), value, outcomeSeconds)
		return v.redirect(set(address, "done", once))
	}

	v.outcome = o
	p, err := v.load(address)
	if err != nil || p.forward != "" {
		p = v.newPage("error", "Done")
		p.Address = address
	}
	return v.render(http.StatusOK, p)
}

// takeOutcome returns the outcome that the address names, or nil, and removes it from the browser.
func (v *visit) takeOutcome() *outcome {
	cookie, err := v.r.Cookie(cookieName(v.r, "outcome"))
	if err != nil {
		return nil
	}

	var c carried
	text, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil || json.Unmarshal(text, &c) != nil || c.Once != v.r.URL.Query().Get("done") {
		return nil
	}
	v.setCookie(cookie.Name, "", -1)
	return c.Outcome
}

// confirmations has the last confirmations, so that a second click does not repeat the requests that ignore
// idempotency keys. It keeps no result and no error beyond the end of an action, because they may quote erased data.
type confirmations struct {
	mutex sync.Mutex
	last  []*confirmation
}

type confirmation struct {
	user, id string
	outcome  func() *outcome
}

// once calls perform unless the confirmation is known. It forgets a call of a handler, and a single request that has failed:
// the HTTP interface answers their repeats from the store, which erasures reach.
func (cs *confirmations) once(user, id string, action *plan, perform func() *outcome) *outcome {
	cs.mutex.Lock()
	c := &confirmation{user, id, sync.OnceValue(perform)}
	if i := slices.IndexFunc(cs.last, func(known *confirmation) bool { return known.user == user && known.id == id }); i >= 0 {
		c = cs.last[i]
	} else {
		cs.last = append(slices.Delete(cs.last, 0, max(len(cs.last)-confirmationsKept+1, 0)), c)
	}
	await := c.outcome
	cs.mutex.Unlock()

	o := await()
	kept := *o
	kept.Result, kept.Reasons, kept.Unlisted = nil, nil, o.Failed

	cs.mutex.Lock()
	defer cs.mutex.Unlock()
	c.outcome = func() *outcome { return &kept }
	isCall := action.result && action.calls[0].method == http.MethodPost
	if isCall || o.Failed > 0 && action.bulk == nil && len(action.calls) == 1 {
		cs.last = slices.DeleteFunc(cs.last, func(known *confirmation) bool { return known == c })
	}
	return o
}
