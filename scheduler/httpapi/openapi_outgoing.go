package httpapi

import (
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
)

// describeOutgoing describes the requests that Perigee sends to other services.
func describeOutgoing(r huma.Registry) map[string]*huma.PathItem {
	schema := func(t reflect.Type) *huma.Schema { return r.Schema(t, true, "") }
	body := func(kind string, t reflect.Type) *huma.RequestBody {
		return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{kind: {Schema: schema(t)}}}
	}
	header := func(name, description string) *huma.Param {
		return &huma.Param{
			Name:        name,
			In:          "header",
			Required:    true,
			Description: description,
			Schema:      &huma.Schema{Type: huma.TypeString},
		}
	}
	return map[string]*huma.PathItem{
		"event": {Post: &huma.Operation{
			OperationID: "receive-event", Summary: "Receive an event", Tags: []string{"webhooks"},
			Security:    []map[string][]string{{}},
			Description: "Sent to the URL of a webhook. Headers and signature follow Standard Webhooks.",
			Parameters: []*huma.Param{
				header("Webhook-Id", "ID of the event, the same on every retry"),
				header("Webhook-Timestamp", "When it was sent, in seconds since 1970"),
				header("Webhook-Signature", "v1, and the base64 of the HMAC-SHA256 of ID.TIMESTAMP.BODY. "+
					"The key is what follows whsec_ in the secret, decoded from base64. "+
					"There is one for each valid secret, separated by spaces"),
			},
			RequestBody: body("application/cloudevents+json", reflect.TypeFor[api.Event]()),
			Responses: map[string]*huma.Response{
				"200": {Description: "The event is delivered, as with any other 2xx"},
				"410": {Description: "The consumer wants no more events: the webhook is disabled"},
				"4XX": {Description: "The delivery is retried later"},
				"5XX": {Description: "The delivery is retried later"},
			},
		}},
		"gate": {Post: &huma.Operation{
			OperationID: "decide-deploy", Summary: "Decide whether a deploy continues", Tags: []string{"deploys"},
			Security: []map[string][]string{{}},
			Description: "Sent to the URL of a canary step's gate. The request is repeated until the decision " +
				"is go or stop.",
			RequestBody: body("application/json", reflect.TypeFor[api.GateQuestion]()),
			Responses: map[string]*huma.Response{
				"200": {
					Description: "The decision",
					Content: map[string]*huma.MediaType{
						"application/json": {Schema: schema(reflect.TypeFor[api.GateAnswer]())},
					},
				},
				"4XX": {Description: "The same as wait"},
				"5XX": {Description: "The same as wait"},
			},
		}},
	}
}
