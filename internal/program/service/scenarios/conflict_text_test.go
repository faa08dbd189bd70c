//go:build integration

package scenarios

import (
	"net/http"
	"testing"
)

func TestConflictAfterATailCallSaysThatTheFirstInputIsNotKept(t *testing.T) {
	withClerk(t, "again take reply wake", func(d *deployment) {
		d.want("POST "+petitionPath+`?start=true {"start":"again take reply wake","input":"a"}`, http.StatusOK, `"A"`)
		d.want("POST "+petitionPath+`?start=true {"start":"other","input":"b"}`, http.StatusConflict,
			`is running: it no longer keeps the input that it started with, the request has \"other\"`)
	})
}
