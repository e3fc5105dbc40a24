package httpapi

import (
	"net/http"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"
)

// lazyAPI registers each operation with huma on its first request. Deriving the schemas of all operations would be most
// of the work of starting a server.
type lazyAPI struct {
	registrations []func(huma.API) // constant once the server runs

	mu     sync.Mutex
	config huma.Config // its schemas grow with each registration
}

// add returns the handler of an operation. register must call huma.Register once.
func (a *lazyAPI) add(register func(huma.API)) http.HandlerFunc {
	a.registrations = append(a.registrations, register)
	handler := sync.OnceValue(func() http.Handler {
		a.mu.Lock()
		defer a.mu.Unlock()
		adapter := new(operationAdapter)
		register(huma.NewAPI(a.config, adapter))
		return adapter
	})
	return func(w http.ResponseWriter, r *http.Request) { handler().ServeHTTP(w, r) }
}

// describe returns a new OpenAPI document of all operations.
func (a *lazyAPI) describe() *huma.OpenAPI {
	described := huma.NewAPI(apiConfig(a.config.Info.Version), new(operationAdapter))
	for _, register := range a.registrations {
		register(described)
	}
	return described.OpenAPI()
}

// operationAdapter is a huma.Adapter that serves the last operation that was registered.
type operationAdapter struct{ http.HandlerFunc }

func (a *operationAdapter) Handle(op *huma.Operation, handler func(huma.Context)) {
	a.HandlerFunc = func(w http.ResponseWriter, r *http.Request) { handler(humamux.NewContext(op, r, w)) }
}
