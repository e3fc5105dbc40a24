package endpointfiles

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
)

func TestContent_IsWholeOrAnError(t *testing.T) {
	const job, lineSize = "shop/prod/db", 1024
	listingOf := func(n int) *directory.Listing {
		ready := discovery.Instance{Host: "h", Ports: map[string]uint32{"sql": 31000}, ReadyAt: time.Unix(1, 0)}
		return &directory.Listing{
			Service:  &discovery.Service{Job: job, Instances: slices.Repeat([]discovery.Instance{ready}, n)},
			Versions: []directory.Version{{IsCurrent: true, Spec: &api.Spec{Job: job, Kind: api.KindService}}},
		}
	}
	line := "$(HOST)" + strings.Repeat("x", lineSize-len("h\n"))
	f := &format{FileEndpoints: api.FileEndpoints{Service: job, Port: "sql", Line: line}, job: "shop/prod/app"}

	text, _, err := f.content(listingOf(api.MaxEndpointFile / lineSize))
	require.NoError(t, err)
	require.Equal(t, api.MaxEndpointFile, len(text))
	_, _, err = f.content(listingOf(api.MaxEndpointFile/lineSize + 1))
	require.ErrorContains(t, err, "take more than 4MiB")
}
