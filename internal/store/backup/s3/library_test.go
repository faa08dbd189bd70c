package s3

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// Goal: a new version of the library changes neither the keys nor the meaning of an answer.

func TestConfigFileOfAWSDoesNotReplaceTheKeys(t *testing.T) {
	const keys = "[default]\naws_access_key_id=file\naws_secret_access_key=key\n"
	for _, c := range []struct{ config, credentials, want string }{
		{config: keys, want: "id"}, // of the role
		{config: "[malformed", credentials: keys, want: "file"},
	} {
		home := t.TempDir()
		os.Mkdir(filepath.Join(home, ".aws"), 0o700)
		os.WriteFile(filepath.Join(home, ".aws", "config"), []byte(c.config), 0o600)
		os.WriteFile(filepath.Join(home, ".aws", "credentials"), []byte(c.credentials), 0o600)
		s := openWithoutKeys(t, new(metadata), map[string]string{"HOME": home, "USERPROFILE": home, "AWS_SHARED_CREDENTIALS_FILE": ""})
		if got, err := s.keys.fetch(); err != nil || got.AccessKeyID != c.want {
			t.Errorf("config %q: got the key %q and error %v, want %q", c.config, got.AccessKeyID, err, c.want)
		}
	}
}

func TestRequestThatIsOnlyAcceptedHasNotSucceeded(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		response := &http.Response{StatusCode: http.StatusAccepted, Header: http.Header{"Etag": {"1"}}, Body: http.NoBody}
		if checkOrigin(httptest.NewRequest(method, "/bucket/a", nil), response) == nil {
			t.Errorf("%s: got no error for the status 202", method)
		}
	}
}
