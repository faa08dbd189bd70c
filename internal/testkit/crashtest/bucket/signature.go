package bucket

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// keys sign requests with Signature Version 4 of AWS.
type keys struct{ id, secret string }

// authorization returns the header Authorization for a request. The names of the signed headers
// are sorted, and in lower case.
func (k keys) authorization(r *http.Request, signed []string) string {
	canonical := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for _, name := range signed {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		canonical = append(canonical, name+":"+value)
	}
	names := strings.Join(signed, ";")
	canonical = append(canonical, "", names, r.Header.Get("X-Amz-Content-Sha256"))
	moment := r.Header.Get("X-Amz-Date")
	day, _, _ := strings.Cut(moment, "T")
	scope := day + "/" + region + "/s3/aws4_request"
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", moment, scope, sha256.Sum256([]byte(strings.Join(canonical, "\n"))))
	sum := []byte("AWS4" + k.secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	return fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", k.id, scope, names, sum)
}

// removeConditions makes a request unconditional. Clients sign the conditions, so it signs the request
// again. It leaves a request with a wrong signature as it is, for the server to reject.
func (k keys) removeConditions(r *http.Request) {
	given := strings.ReplaceAll(r.Header.Get("Authorization"), " ", "")
	_, names, _ := strings.Cut(given, "SignedHeaders=")
	names, _, _ = strings.Cut(names, ",")
	signed := strings.Split(names, ";")
	if given != strings.ReplaceAll(k.authorization(r, signed), " ", "") {
		return
	}
	for _, condition := range []string{"if-match", "if-none-match"} {
		r.Header.Del(condition)
		signed = slices.DeleteFunc(signed, func(name string) bool { return name == condition })
	}
	r.Header.Set("Authorization", k.authorization(r, signed))
}
