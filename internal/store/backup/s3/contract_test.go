package s3

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Goal: servers, keys and endpoints work as they do with the SDKs of Amazon. Method: mocks on loopback, and
// transports that open no connection.

// inMemory is a transport that gives each request to a handler.
type inMemory http.HandlerFunc

func (serve inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	serve(w, r)
	return w.Result(), nil
}

func captureLog(t *testing.T) *strings.Builder {
	log := new(strings.Builder)
	before := slog.Default()
	t.Cleanup(func() { slog.SetDefault(before) })
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	return log
}

func TestOnlyABackupWritesWithoutARefusedCondition(t *testing.T) {
	log := captureLog(t)
	objects := &fake{objects: map[string][]byte{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-Match")+r.Header.Get("If-None-Match") != "" {
			http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
			return
		}
		objects.ServeHTTP(w, r)
	}))
	defer server.Close()
	backups, _ := Open("s3://bucket", environmentOf(server))
	version, first := backups.Replace(t.Context(), "CATALOG", []byte("1"), "")
	_, second := backups.Replace(t.Context(), "CATALOG", []byte("2"), version)
	files, _ := OpenBucket("s3://bucket", environmentOf(server))
	if _, err := files.Replace(t.Context(), "CATALOG", []byte("3"), ""); !isNotImplemented(err) {
		t.Errorf("a cluster got %v, want the refusal", err)
	}
	got, _, err := backups.Get(t.Context(), "CATALOG")
	if err = errors.Join(first, second, err); err != nil || string(got) != "2" || strings.Count(log.String(), "refuses conditional writes") != 1 {
		t.Errorf("got %q, %v and the log %q, want the second catalog and one warning", got, err, log)
	}
}

func TestRequestGoesToTheNamedEndpointOrItsRegion(t *testing.T) {
	for _, c := range []struct{ endpoint, region, want string }{
		{"s3.eu-central-1", "", "s3.eu-central-1"},
		{"s3.dualstack.eu-central-1", "eu-central-1", "s3.dualstack.eu-central-1"},
		{"s3-eu-west-1", "eu-west-1", "s3-eu-west-1"},
		{"s3-fips.us-east-2", "us-east-2", "s3-fips.us-east-2"},
		{"s3.xx-new-9", "", "s3.xx-new-9"},
		{"s3.eu-central-1", "eu-west-1", "s3.eu-west-1"},
		{"s3", "ap-southeast-6", "s3.dualstack.ap-southeast-6"},
		{"s3", "xx-new-9", "s3.dualstack.xx-new-9"},
	} {
		synctest.Test(t, func(t *testing.T) { // the time of a signature stands still
			variables := map[string]string{"AWS_ENDPOINT_URL": "https://" + c.endpoint + ".amazonaws.com", "AWS_REGION": c.region,
				"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}
			s, err := open("s3://bucket", func(name string) string { return variables[name] })
			if err != nil {
				t.Fatal(err)
			}
			s.retries.transport = inMemory(func(w http.ResponseWriter, r *http.Request) {
				signature := r.Header.Get("Authorization")
				again := signer.SignV4(*r.Clone(t.Context()), "id", "key", "", signedRegion.FindStringSubmatch(signature)[1])
				if r.URL.Host != "bucket."+c.want+".amazonaws.com" || again.Header.Get("Authorization") != signature {
					t.Errorf("%+v: got a request for %s with %s", c, r.URL.Host, signature)
				}
				w.Header().Set("ETag", `"1"`)
			})
			if err := s.Put(t.Context(), "a", []byte("1")); err != nil {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
