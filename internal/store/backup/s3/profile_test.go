//go:build integration

package s3

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCredentialProcessComesBeforeOtherSettings(t *testing.T) {
	const process = `credential_process = echo {"AccessKeyId":"process","SecretAccessKey":"key","Expiration":"2100-01-01T00:00:00Z"}`
	for _, others := range []string{"", "aws_access_key_id=a", "aws_access_key_id=a\naws_secret_access_key=b", "sso_session=a", "sso_role_name=a"} {
		path := filepath.Join(t.TempDir(), "credentials")
		if err := os.WriteFile(path, []byte("[work]\n"+process+"\n"+others), 0o600); err != nil {
			t.Fatal(err)
		}
		s := openWithoutKeys(t, new(metadata), map[string]string{"AWS_SHARED_CREDENTIALS_FILE": path, "AWS_PROFILE": "work"})
		if got, err := s.keys.fetch(); err != nil || got.AccessKeyID != "process" || s.keys.IsExpired() {
			t.Errorf("with %q: got the key %q and error %v, want the unexpired key of the process", others, got.AccessKeyID, err)
		}
	}
}
