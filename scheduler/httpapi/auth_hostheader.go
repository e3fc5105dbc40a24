package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Without access control, only the browser's same-origin policy protects the cluster from websites. A page evades that
// policy if its own name comes to point to the scheduler (DNS rebinding). So browsers must use a name that no website
// can have. This applies to reads too, since a page could exfiltrate the responses. With tokens the check is
// unnecessary: a browser sends the session's cookie only to the name that set it.

// checkHost is middleware that rejects browsers that reach this scheduler by a name that may belong to a website.
func (s *handlerDeps) checkHost(next http.Handler) http.Handler {
	if s.Access != nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := hostOf(r.Host); isFromBrowser(r.Header) && !s.isTrustedHost(host) {
			newProblem(http.StatusForbidden,
				"a website could use the name %s to reach this scheduler, which lets everyone do everything: "+
					"if the name is yours, add it to access.hosts in the scheduler's configuration, "+
					"or set access.mode to token", host).withKind("forbidden").write(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isFromBrowser reports whether a web page may have sent a request. Pages can change most headers, but cannot remove
// Accept-Language or set Sec- headers. Node.js sends Sec-Fetch-Mode but, unlike browsers, no Sec-Fetch-Site.
func isFromBrowser(h http.Header) bool {
	has := func(name string) bool { _, ok := h[name]; return ok }
	if has("Sec-Fetch-Mode") && !has("Sec-Fetch-Site") {
		return false
	}
	return has("Sec-Fetch-Site") || has("Origin") || has("Accept-Language")
}

// isTrustedHost reports whether no website can have a name: it is an address, has no dot, or belongs to this
// cluster.
func (s *handlerDeps) isTrustedHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") ||
		strings.HasSuffix(host, ".localhost") {
		return true
	}
	same := func(name string) bool { return strings.EqualFold(strings.TrimSuffix(name, "."), host) }
	if slices.ContainsFunc(s.Hosts, same) {
		return true
	}
	status := s.Scheduler.Status()
	schedulers := []string{status.Address, status.Leader}
	for _, m := range slices.Concat(status.Schedulers, s.monitor.Absent(status.Schedulers)) {
		schedulers = append(schedulers, m.Address)
	}
	return slices.ContainsFunc(schedulers, func(address string) bool {
		u, err := url.Parse(address)
		return err == nil && same(u.Hostname())
	})
}

// hostOf returns the name or address in a Host header, in lower case.
func hostOf(header string) string {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = strings.Trim(header, "[]")
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}
