package answer

// Caller is the sender of a request, as the server sees it.
type Caller struct {
	Name   string   `json:"name"` // empty if the server has no login
	Role   string   `json:"role"`
	Only   []string `json:"only,omitempty"`   // the limits of the role
	Prefix string   `json:"prefix,omitempty"` // of the keys that it may name
	Login  string   `json:"login"`            // none, token, certificate or oidc
}
