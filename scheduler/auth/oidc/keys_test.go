package oidc

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/access"
)

type hangingIssuer struct{}

func (hangingIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestKeys_UsersDoNotQueueForAnIssuerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		k := &keySet{issuer: "https://issuer.invalid", client: &http.Client{Transport: hangingIssuer{}}, now: time.Now,
			log: slog.New(slog.DiscardHandler), all: make([]jose.JSONWebKey, 1), fetchedAt: began.Add(-time.Hour)}
		for range 8 {
			keys, err := k.get(false)
			require.NoError(t, err)
			require.Len(t, keys, 1)
		}
		require.Less(t, time.Since(began), time.Second)
		_, err := k.get(true)
		require.ErrorIs(t, err, access.ErrUnavailable, "an unknown key needs the issuer")
	})
}
