package httpapi

import "net/http"

// serveRegistryLogin serves the registry login of a Docker container to Mesos's fetcher.
func (s *handlerDeps) serveRegistryLogin(w http.ResponseWriter, r *http.Request) {
	var login []byte
	if s.RedeemLogin != nil {
		login = s.RedeemLogin(r.URL.Query().Get("ticket"))
	}
	if login == nil {
		notFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(login) // the fetcher reports a failure
}
