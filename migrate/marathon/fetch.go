package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// listings are the calls that return all definitions: of Marathon, Metronome, Chronos 3 and Chronos 2.
var listings = []string{"/v2/groups", "/v1/jobs", "/v1/scheduler/jobs", "/scheduler/jobs"}

var apiPath = lazyregexp.New(`/(v2/(apps|groups|pods)|v1/jobs|scheduler/jobs)(/|$)`)

// Fetch reads all definitions of a running Marathon, Metronome or Chronos. If the server's URL is that of an API call,
// it reads only that. A user and password in the URL are for basic authentication.
func Fetch(ctx context.Context, server migrate.Server) (Document, error) {
	base, err := url.Parse(server.URL)
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return Document{}, errors.New("the address is not valid: write it as https://marathon.example.com, or as " +
			"https://USER:PASSWORD@marathon.example.com with a percent-encoded password")
	}
	if base.User != nil { // in a header, since messages have the address
		login := http.Request{Header: http.Header{}}
		if server.Header != nil {
			login.Header = server.Header.Clone()
		}
		password, _ := base.User.Password()
		login.SetBasicAuth(base.User.Username(), password)
		server.Header, base.User = login.Header, nil
	}
	base.Fragment = ""
	if apiPath().MatchString(base.Path) {
		return get(ctx, &server, base)
	}
	base.Path = strings.TrimSuffix(strings.TrimRight(base.Path, "/"), "/ui") // as copied from a browser
	for _, listing := range listings {
		address := *base
		address.Path += listing
		if doc, err := get(ctx, &server, &address); statusOf(err) != http.StatusNotFound {
			return doc, err
		}
	}
	return Document{}, fmt.Errorf("%s is not Marathon, Metronome or Chronos: it has none of %s; "+
		"on DC/OS, add /service/marathon or /service/metronome", base, strings.Join(listings, ", "))
}

func get(ctx context.Context, server *migrate.Server, address *url.URL) (Document, error) {
	if strings.Contains(address.Path, "/v1/jobs") {
		address.RawQuery = "embed=schedules"
	}
	var body json.RawMessage
	err := server.Do(ctx, http.MethodGet, address.String(), nil, &body)
	if statusOf(err) == http.StatusUnauthorized {
		err = fmt.Errorf("%w; DC/OS takes 'Authorization: token=…'; for basic authentication, "+
			"write USER:PASSWORD@ before the host", err)
	}
	if err != nil {
		return Document{}, err
	}
	doc, err := parse(address.String(), body)
	doc.isLive = true
	return doc, err
}

func statusOf(err error) int {
	if status, ok := errors.AsType[*migrate.StatusError](err); ok {
		return status.Code
	}
	return 0
}
