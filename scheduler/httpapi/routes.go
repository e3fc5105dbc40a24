package httpapi

import (
	"net/http"
	"sync"

	"github.com/perigee-sched/perigee/api"
)

// The files routes*.go list all operations of the API, each with its description, permission and handler.
// auth_permissions.go defines the permissions.

// register registers all operations.
func (r routes) register() error {
	r.router.SkipClean(true) // a redirect would lose the body of a write
	r.router.NotFoundHandler = http.HandlerFunc(notFound)
	r.router.MethodNotAllowedHandler = methodNotAllowed(r.router)
	r.router.Use(recordRoute, r.rateLimit, r.serializeLargeBodies, r.routeByFreshness, r.routeToLeader, r.authorize)
	r.rawRoutes()
	r.jobs()
	r.deploys()
	r.endpoints()
	r.runs()
	r.workflows()
	r.tasks()
	r.volumes()
	r.history()
	r.events()
	r.webhooks()
	r.cluster()
	r.access()
	r.secrets()
	r.identity()
	r.repositories()
	return *r.errs
}

// rawRoutes registers the routes that are not in the OpenAPI document.
func (r routes) rawRoutes() {
	s := probeHandlers{
		r.handlerDeps, sync.OnceValues(func() (openAPIDoc, error) {
			return buildOpenAPI(r.api.describe(), r.operations, r.BasePath)
		}),
	}
	r.handleRaw(operation{id: "front", route: "GET /", perm: anyone, servedBy: thisScheduler}, s.serveIndex)
	r.handleRaw(operation{id: "alive", route: "GET /healthz", perm: anyone, unlimited: true,
		servedBy: thisScheduler}, s.serveLiveness)
	// Reveals less to anonymous callers.
	r.handleRaw(operation{id: "ready", route: "GET /readyz", perm: anyone, unlimited: true,
		servedBy: thisScheduler}, s.serveReadiness)
	r.handleRaw(operation{id: "metrics", route: "GET /metrics", perm: reader(ofAnyTeam),
		servedBy: thisScheduler}, s.serveMetrics)
	r.handleRaw(operation{id: "task-metrics", route: "GET /metrics/tasks", perm: reader(ofAnyTeam),
		servedBy: thisScheduler}, clusterHandlers{handlerDeps: r.handlerDeps}.serveTaskMetrics)
	r.handleRaw(operation{id: "describe", route: "GET /openapi.json", perm: anyone,
		servedBy: thisScheduler}, s.serveOpenAPI)
	// Its URL contains a single-use ticket.
	r.handleRaw(operation{id: "get-registry-login", route: "GET " + api.RegistryLoginPath, perm: anyone,
		unlimited: true, servedBy: leaderOnly}, s.serveRegistryLogin)
	// Its URL contains a key.
	r.handleRaw(operation{id: "get-executor", route: "GET " + api.ExecutorPath, perm: anyone, unlimited: true,
		servedBy: thisScheduler}, (&executorHandler{relay: r.relay}).serve)
	// Its body contains a key.
	r.handleRaw(operation{id: "grant-uploads", route: "POST " + api.UploadPath, perm: anyone, unlimited: true,
		local: true}, s.grantUploads)
	// Its body contains a key.
	r.handleRaw(operation{id: "give-secrets", route: "POST " + api.SecretsPath, perm: anyone, unlimited: true},
		s.serveTaskSecrets)
	// Its body contains a key.
	r.handleRaw(operation{id: "sign-download", route: "POST " + api.DownloadPath, perm: anyone, unlimited: true},
		s.serveSignedDownload)
	r.handleRaw(operation{id: "note-token-uses", route: "POST " + tokenUsesPath, perm: otherSchedulers}, r.uses.receive)
	r.handleRaw(operation{id: "note-sign-out", route: "POST " + signOutsPath, perm: otherSchedulers}, r.receiveSignOut)
	r.handleRaw(operation{id: "get-usage-buckets", route: "GET " + usageBucketsPath, perm: otherSchedulers,
		servedBy: thisScheduler}, usageHandlers{r.handlerDeps}.serveBuckets)
}
