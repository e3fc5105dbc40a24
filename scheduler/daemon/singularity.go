package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	masks "github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/scheduler/frontends/singularity"
)

// checksumTimeout bounds the time to read one artifact for its checksum.
const checksumTimeout = 5 * time.Minute

// withSingularityAPI wraps the API in the Singularity-compatible API, if enabled, which is also a client of it.
func (p *process) withSingularityAPI(native http.Handler) http.Handler {
	c := p.Config.Singularity
	if !c.Enabled {
		return native
	}
	o := singularity.Options{API: native, StageOf: c.StageOf, PublicURL: p.siteURL(), OwnRole: p.Config.Mesos.Role}
	if c.Checksums {
		stores := p.restrictedStoreClients()
		o.Checksum = func(ctx context.Context, job, uri string) (string, error) {
			return checksumOf(ctx, stores(job), uri)
		}
	}
	compat := singularity.New(o)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, singularity.Root+"/") {
			compat.ServeHTTP(w, r)
		} else {
			native.ServeHTTP(w, r)
		}
	})
}

// checksumOf reads an artifact for its SHA-256.
func checksumOf(ctx context.Context, store *http.Client, uri string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, checksumTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, api.EscapeQuery(uri), nil)
	if err != nil {
		return "", errors.New("an artifact cannot be read for its checksum: its URL is invalid") // err quotes passwords
	}
	resp, err := store.Do(r)
	if err != nil {
		return "", fmt.Errorf("an artifact cannot be read for its checksum: %s", masks.MaskText(err.Error()))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s cannot be read for its checksum: its store responds with %d",
			masks.MaskURL(uri), resp.StatusCode)
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, resp.Body); err != nil {
		return "", fmt.Errorf("%s cannot be read for its checksum: %w", masks.MaskURL(uri), err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
