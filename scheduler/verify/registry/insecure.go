package registry

import (
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// overPlainHTTP is api.ImageConfig.NotForMesos for an image in an insecure registry.
const overPlainHTTP = "is in a plain HTTP registry"

// Insecure lists the registries that serve plain HTTP, as host or host:port in lower case.
type Insecure []string

func (i Insecure) has(registry string) bool { return slices.Contains(i, strings.ToLower(registry)) }

// insecureTransport uses plain HTTP for the insecure registries, and never falls back to it for others.
type insecureTransport struct {
	next     http.RoundTripper
	insecure Insecure
}

// RoundTrip implements http.RoundTripper.
func (t insecureTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.insecure.has(r.URL.Host) {
		r = r.Clone(r.Context())
		r.URL.Scheme = "http"
	}
	return t.next.RoundTrip(r)
}

// restrict returns a copy of an image's settings that says whether Mesos's own containerizer can reach its registry.
// Stored settings may be from before a change of the list.
func (i Insecure) restrict(registry string, config api.ImageConfig) *api.ImageConfig {
	if config.NotForMesos == overPlainHTTP {
		config.NotForMesos = ""
	}
	if config.NotForMesos == "" && i.has(registry) && !usesPlainHTTP(registry) {
		config.NotForMesos = overPlainHTTP
	}
	return &config
}
