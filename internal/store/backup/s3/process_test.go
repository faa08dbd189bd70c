//go:build integration && unix

package s3

import (
	"fmt"
	"strings"
	"testing"
)

func TestCredentialProcessGivesKeysOrAnErrorWithoutThem(t *testing.T) {
	for command, want := range map[string]string{
		`echo '{"Version": 1, "AccessKeyId": "with a space", "SecretAccessKey": "hidden"}'`: "with a space",
		`echo '{"AccessKeyId": "id", "SecretAccessKey": "hidden"}'`:                         `"Version": 1`,
		`echo 'Welcome! {"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "hidden"}'`:  "must print JSON",
		`exit 3`: "exit status 3",
	} {
		writeFile(t, isolate(t, nil), "config", "[default]\ncredential_process = "+command+"\n")
		keys, err := fetchKeys(offline(t), "")
		if got := fmt.Sprint(keys.AccessKeyID, err); !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%s: got %s, want %s and no secret", command, got, want)
		}
	}
}
