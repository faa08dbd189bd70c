package client

import (
	"net/http"
	"net/url"
)

// Erase removes all that is stored about the entity or workflow Kind and Key, and returns
// {"kind","key","found","children","older_answers"}. It needs the role operate.
const Erase Operation = "erase"

func (to *call) erase(r Request) error {
	if err := checkSegment("kind", r.Kind); err != nil {
		return err
	}
	if err := CheckKey(r.Key); err != nil {
		return err
	}
	to.method, to.path, to.changes = http.MethodPost, "/v1/erase/"+url.PathEscape(r.Kind)+"/"+url.PathEscape(r.Key), true
	if r.Children {
		to.path += "?children=true"
	}
	return to.setHeaders(r)
}
