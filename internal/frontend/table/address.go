package table

import (
	"errors"
	"maps"
	"net"
	"net/url"
	"strings"
)

// These errors repeat nothing of the URL: any part of a malformed one may be a secret.
var (
	errURL       = errors.New("the URL is invalid: want postgres://USER@HOST:PORT/DATABASE?password-file=FILE")
	errParameter = errors.New("the URL has a password or an invalid parameter: put the password into a file, and add ?password-file=FILE")
)

// readURL returns the parts of a URL by the names of libpq. Running programs rely on two differences from libpq: the first
// value of a repeated parameter counts, and a port that only the last host has holds for all.
func readURL(address string) (map[string]string, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Opaque != "" || u.Scheme != "postgres" && u.Scheme != "postgresql" {
		return nil, errURL
	}
	if u.Fragment != "" || strings.Contains(u.Path+u.RawQuery, "@") { // a password may have become another part
		return nil, errURL
	}
	query, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B"))
	if _, has := u.User.Password(); has || err != nil {
		return nil, errParameter
	}
	hosts, ports := splitServers(u.Host)
	parameters := map[string]string{"user": u.User.Username(), "host": hosts, "port": ports, "dbname": strings.TrimLeft(u.Path, "/")}
	maps.DeleteFunc(parameters, func(_, value string) bool { return value == "" })
	for name, values := range query {
		switch {
		case name == "password", strings.ContainsAny(name, "= \t\n\v\f\r"):
			return nil, errParameter
		case name == "database": // as pgx calls it
			name = "dbname"
		}
		parameters[name] = values[0]
	}
	return parameters, nil
}

// splitServers turns HOST:PORT,… into two lists without empty items.
func splitServers(servers string) (hosts, ports string) {
	for server := range strings.SplitSeq(servers, ",") {
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			host = strings.Trim(server, "[]")
		}
		hosts = strings.Trim(hosts+","+host, ",")
		ports = strings.Trim(ports+","+port, ",")
	}
	return hosts, ports
}
