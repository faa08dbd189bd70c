package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// fake is an S3 server with one bucket. It lists one object on each page.
type fake struct {
	mu      sync.Mutex
	objects map[string][]byte
}

func tag(content []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(content)) }

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	key, inBucket := strings.CutPrefix(r.URL.Path, "/bucket/")
	content, found := f.objects[key]
	switch match := r.Header.Get("If-Match"); {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=id/"):
		refuse(http.StatusForbidden, "AccessDenied")
	case !inBucket:
		refuse(http.StatusNotFound, "NoSuchBucket")
	case key == "":
		f.list(w, r.FormValue("prefix"), r.FormValue("continuation-token"))
	case match != "" && match != tag(content), r.Header.Get("If-None-Match") == "*" && found:
		refuse(http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodPut:
		f.objects[key], _ = io.ReadAll(r.Body)
		w.Header().Set("ETag", tag(f.objects[key]))
	case r.Method == http.MethodDelete:
		delete(f.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !found:
		refuse(http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("ETag", tag(content))
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(content))
	}
}

func (f *fake) list(w io.Writer, prefix, after string) {
	fmt.Fprint(w, "<ListBucketResult>")
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		if key > after && strings.HasPrefix(key, prefix) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>"+
				"<IsTruncated>true</IsTruncated><NextContinuationToken>%[1]s</NextContinuationToken>", key, len(f.objects[key]))
			break
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func environmentOf(server *httptest.Server) func(string) string {
	return func(name string) string {
		return map[string]string{"AWS_ENDPOINT_URL": server.URL, "AWS_REGION": "here", "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}[name]
	}
}

func TestArchiveWithSharedFilesIsVerifiedAndRestoredFromABucket(t *testing.T) {
	bucket := new(fake)
	text, err := os.ReadFile("../testdata/format-3.json")
	if err := errors.Join(err, json.Unmarshal(text, &bucket.objects)); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(bucket)
	defer server.Close()
	s, err := Open("s3://bucket", environmentOf(server))
	if err != nil {
		t.Fatal(err)
	}
	r := backup.Restore{From: backup.Location{Store: s}, Dir: t.TempDir()}
	if c, err := backup.List(t.Context(), r.From, new(backup.Verification)); err != nil || c.Files != 3 {
		t.Errorf("got %+v and %v, want 3 files", c, err)
	}
	if got, err := r.Run(t.Context()); err != nil || got.Frame != 3 {
		t.Errorf("got %+v and %v, want frame 3", got, err)
	}
}

func TestStoreKeepsItsContractBelowItsPrefix(t *testing.T) {
	server := httptest.NewServer(&fake{objects: map[string][]byte{"shop2/a": nil}})
	defer server.Close()
	getenv := environmentOf(server)
	want := func(got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
	ctx := t.Context()
	s, err := Open("s3://bucket/shop", getenv)
	want(err, nil)
	_, _, err = s.Get(ctx, "a")
	want(err, fs.ErrNotExist)
	first, err := s.Replace(ctx, "a", []byte("1"), "")
	want(err, nil)
	second, err := s.Replace(ctx, "a", []byte("22"), first)
	want(err, nil)
	for _, stale := range []string{"", first} {
		_, err = s.Replace(ctx, "a", []byte("3"), stale)
		want(err, host.ErrInUse)
	}
	if content, version, err := s.Get(ctx, "a"); string(content) != "22" || version != second {
		t.Errorf("got %q, %s, %v; want 22, %s", content, version, err, second)
	}
	want(errors.Join(s.Put(ctx, "b", []byte("b")), s.Put(ctx, "c", []byte("c")), s.Delete(ctx, "b")), nil)
	if list, err := s.List(ctx); !maps.Equal(list, map[string]int64{"a": 2, "c": 1}) {
		t.Errorf("got %v, %v; want a and c", list, err)
	}
	s, _ = Open("s3://other", getenv)
	if _, _, err := s.Get(ctx, "a"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want a missing bucket, which is not an empty archive", err)
	}
}
