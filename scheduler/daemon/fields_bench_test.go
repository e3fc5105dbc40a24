package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// fieldRequests returns requests of BenchmarkIsolation for each field of api.Spec. They plan, deploy, run and plan
// again the largest job of each kind that can have the field.
func fieldRequests() (all []expensiveRequest) {
	for _, field := range specFields() {
		all = append(all, expensiveRequest{"field-" + field, func(t *tenant) func() []byte {
			image, _ := registrytest.Start(t).Push("app:1", registrytest.Image{Entrypoint: []string{"/app"}})
			t.start(t.allowAllFields)
			t.request("POST", "/v1/secrets/heavy/db", object{"fields": object{"password": "example"}})()
			var requests []func() []byte
			for _, kind := range specKinds {
				spec := largestSpec(field, kind, image)
				if spec == nil {
					continue
				}
				path := fmt.Sprint("/v1/jobs/", spec["job"])
				plan := t.request("POST", path+"/plan", spec)
				requests = append(requests, plan, t.request("PUT", path, spec))
				if kind != api.KindService {
					requests = append(requests, t.request("POST", path+"/runs", object{"runs": []object{{}}}))
				}
				requests = append(requests, plan)
			}
			require.NotEmpty(t, requests)
			return func() (last []byte) {
				for _, send := range requests {
					last = send()
				}
				return last
			}
		}})
	}
	return all
}

// allowAllFields configures everything that a field of a spec may need. One stub stands in for the external services.
func (t *tenant) allowAllFields(c *config.Server) {
	stub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"loadBalancerState": "SUCCESS"}`)
	}))
	t.Cleanup(stub.Close)
	c.Balancer.URL, c.Outputs.URL, c.Identity.Issuer = stub.URL, stub.URL, stub.URL
	c.Images.Privileges, c.Images.CNINetwork = "heavy=NET_ADMIN,heavy=/dev/fuse,heavy=privileged", "bridge"
	c.Images.Networks = "heavy=backend"
	c.Mesos.Roles = "heavy/*/*=slave_public"
	c.Secrets.Key = filepath.Join(t.TempDir(), "key")
	_, err := secrets.AddKey(c.Secrets.Key)
	require.NoError(t, err)
}
