package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Goal: requests have the keys that the user means, and are unsigned only on request. Method: each test has its own
// environment and files, the metadata service is off, and each other source is a client that opens no connection.

// Do implements aws.HTTPClient.
func (serve inMemory) Do(r *http.Request) (*http.Response, error) { return serve.RoundTrip(r) }

// isolate replaces all settings of AWS with some variables. It returns the directory for the files config and credentials.
func isolate(t *testing.T, variables map[string]string) (home string) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || name == anonymousVariable {
			t.Setenv(name, "") // restores it after the test
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	home = t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(home, "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(home, "credentials"))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", "http://s3.example")
	for name, value := range variables {
		t.Setenv(name, value)
	}
	return home
}

func writeFile(t *testing.T, directory, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(directory, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// offline returns a client that fails the test at any request.
func offline(t *testing.T) inMemory {
	t.Helper()
	return func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("got a request for %s, want none", r.URL)
		w.WriteHeader(http.StatusForbidden)
	}
}

func profileWith(id string) string {
	return "[default]\naws_access_key_id=" + id + "\naws_secret_access_key=key\n"
}

func TestRequestIsUnsignedOnlyWithTheSetting(t *testing.T) {
	for _, c := range []struct{ name, value, file, want string }{
		{anonymousVariable, "True", "", "unsigned"},
		{anonymousVariable, "true", "credentials", "unsigned"},
		{anonymousVariable, "false", "credentials", "Credential=file/"},
		{anonymousVariable, "", "config", "Credential=file/"},
		{anonymousVariable, "", "", anonymousVariable + "=true"},
		{anonymousVariable, "maybe", "", "want true or false"},
		{"AWS_ACCESS_KEY_ID", "id", "credentials", "without AWS_SECRET_ACCESS_KEY"},
		{"AWS_PROFILE", "misspelt", "credentials", "misspelt"},
	} {
		home := isolate(t, map[string]string{"AWS_REGION": "here", c.name: c.value})
		if c.file != "" {
			writeFile(t, home, c.file, profileWith("file"))
		}
		synctest.Test(t, func(t *testing.T) { // a request without keys is repeated for some seconds
			var got string
			s, err := open("s3://bucket", os.Getenv)
			if err == nil {
				s.retries.quiet = true
				s.retries.transport = inMemory(func(w http.ResponseWriter, r *http.Request) {
					if got = r.Header.Get("Authorization"); got == "" {
						got = "unsigned"
					}
					w.Header().Set("ETag", `"1"`)
				})
				err = s.Put(t.Context(), "a", []byte("1"))
			}
			if (got == "") == (err == nil) || !strings.Contains(fmt.Sprint(got, err), c.want) {
				t.Errorf("%+v: got the request %q and error %v", c, got, err)
			}
		})
	}
}

func TestValidKeysAreUsedWhileTheirRenewalFails(t *testing.T) {
	captureLog(t)
	unused := httptest.NewServer(http.HandlerFunc(offline(t))) // the SDK wants an address on loopback
	defer unused.Close()
	isolate(t, map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": unused.URL})
	synctest.Test(t, func(t *testing.T) {
		var away atomic.Bool
		var issued, refused atomic.Int32
		keys := credentials.New(&renewer{client: inMemory(func(w http.ResponseWriter, _ *http.Request) {
			if away.Load() {
				refused.Add(1)
				time.Sleep(5 * time.Second)
				w.WriteHeader(http.StatusForbidden)
				return
			}
			fmt.Fprintf(w, `{"AccessKeyId":"%d","SecretAccessKey":"key","Expiration":%q}`, issued.Add(1), time.Now().Add(time.Hour).Format(time.RFC3339))
		})})
		useFor := func(d time.Duration, want string) {
			t.Helper()
			var got credentials.Value
			var err error
			for range d / time.Second {
				began := time.Now()
				if got, err = keys.GetWithContext(nil); err != nil || time.Since(began) > 0 {
					t.Fatalf("got %v after %v, want keys at once", err, time.Since(began))
				}
				time.Sleep(time.Second)
			}
			if got.AccessKeyID != want {
				t.Fatalf("got the key %s, want %s", got.AccessKeyID, want)
			}
		}

		useFor(time.Minute, "1")
		away.Store(true)
		useFor(57*time.Minute, "1")
		if got := refused.Load(); got < 2 || got > 60 {
			t.Errorf("got %d renewals in ten minutes, want 2 to 60", got)
		}
		away.Store(false)
		useFor(time.Minute, "2")
		away.Store(true)
		time.Sleep(time.Hour)
		if _, err := keys.GetWithContext(nil); err == nil {
			t.Error("got keys that have expired")
		}
	})
}

func TestKeysFollowTheirFileButNoOtherSource(t *testing.T) {
	unused := httptest.NewServer(http.HandlerFunc(offline(t)))
	defer unused.Close()
	home := isolate(t, map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": unused.URL})
	synctest.Test(t, func(t *testing.T) {
		keys := credentials.New(&renewer{client: inMemory(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"AccessKeyId":"role","SecretAccessKey":"key"}`)
		})})
		for _, c := range []struct{ file, want string }{{profileWith("first"), "first"}, {profileWith("second"), "second"}, {"", ""}, {profileWith("third"), "third"}} {
			writeFile(t, home, "credentials", c.file)
			if got, err := keys.GetWithContext(nil); got.AccessKeyID != c.want || (err != nil) != (c.want == "") {
				t.Errorf("got the key %q and error %v, want %q", got.AccessKeyID, err, c.want)
			}
			time.Sleep(keyLifeDefault)
		}
	})
}

func TestTokenOfAServiceAccountGoesToSTSAndNotToTheBucket(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"AWS_ROLE_SESSION_NAME", "shop", "sts.amazonaws.com"},
		{"AWS_REGION", "eu-west-1", "sts.eu-west-1.amazonaws.com"},
		{"AWS_ENDPOINT_URL_STS", "https://sts.example", "sts.example"},
	} {
		t.Run(c.name, func(t *testing.T) {
			home := isolate(t, map[string]string{"AWS_ROLE_ARN": "arn:aws:iam::1:role/shop", c.name: c.value})
			writeFile(t, home, "token", "token")
			t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", filepath.Join(home, "token"))
			got, err := fetchKeys(inMemory(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s</AccessKeyId>"+
					"<SecretAccessKey>key</SecretAccessKey><SessionToken>session</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>"+
					"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>", r.URL.Host)
			}), "")
			if err != nil || got.AccessKeyID != c.want {
				t.Errorf("got keys from %q and error %v, want %s", got.AccessKeyID, err, c.want)
			}
		})
	}
}
