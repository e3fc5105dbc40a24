// Package s3err classifies the error responses of output stores: S3, compatible services, and plain HTTP servers.
// Executors, schedulers and doctor all decide by its table.
package s3err

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/internal/retry"
)

// rule is a row of the table. A zero status, code or message matches any response.
type rule struct {
	status  int
	code    string
	message string // substring

	class        retry.Class
	perObject    bool
	mayBeMissing bool
	advice       string
}

const (
	fixClock       = "repair the time service (chrony, ntpd) here or on the store"
	fixRegion      = "correct outputs.region or outputs.endpoint"
	fixCredentials = "correct the credentials: the store does not accept them"
	renewToken     = "renew the temporary credentials"
)

// rules is searched from the top. A response that matches no row is final.
var rules = []rule{
	// Observed with MinIO 2025-01: a presigned URL outside its validity period.
	{code: "AccessDenied", message: "Request has expired", class: retry.Expired, advice: fixClock},
	{code: "AccessDenied", message: "not valid yet", class: retry.Denied, advice: fixClock},

	// aws-sdk-go-v2, service/s3/api_op_GetObject.go: without s3:ListBucket, a missing key is 403, not 404.
	// A message that names another permission is taken at its word.
	{code: "AccessDenied", message: "perform: kms:", class: retry.Denied,
		advice: "grant kms:GenerateDataKey and kms:Decrypt on the bucket's key"},
	{code: "AccessDenied", message: "perform: s3:GetObject", class: retry.Denied},
	{code: "AccessDenied", class: retry.Denied, mayBeMissing: true},

	// aws-sdk-go-v2, service/s3/types/types.go: the list of codes at Error.Code.
	{code: "ExpiredToken", class: retry.Expired, advice: renewToken},
	{code: "TokenRefreshRequired", class: retry.Expired, advice: renewToken},
	{code: "RequestTimeout", class: retry.Transient},
	{code: "IncompleteBody", class: retry.Transient},
	{code: "OperationAborted", class: retry.Transient},
	{code: "InvalidAccessKeyId", class: retry.Denied, advice: fixCredentials},
	{code: "InvalidToken", class: retry.Denied, advice: fixCredentials},
	{code: "SignatureDoesNotMatch", class: retry.Denied, advice: fixCredentials},
	{code: "RequestTimeTooSkewed", class: retry.Denied, advice: fixClock},
	{code: "NoSuchBucket", class: retry.Final, advice: "create the bucket, or correct outputs.url"},
	{code: "PermanentRedirect", class: retry.Final, advice: fixRegion},
	{code: "TemporaryRedirect", class: retry.Final, advice: fixRegion},
	{code: "AuthorizationHeaderMalformed", class: retry.Final, advice: fixRegion},
	{code: "InvalidObjectState", class: retry.Final, perObject: true, advice: "restore the archived object"},

	// S3, as quoted in ai-dock/comfyui, issue 34: a URL that was presigned for another region.
	{code: "AuthorizationQueryParametersError", class: retry.Final, advice: fixRegion},

	// minio-go, retry.go: retryableS3Codes.
	{code: "ExpiredTokenException", class: retry.Expired, advice: renewToken},
	{code: "SlowDown", class: retry.Transient},
	{code: "Throttling", class: retry.Transient},
	{code: "ThrottlingException", class: retry.Transient},
	{code: "RequestLimitExceeded", class: retry.Transient},
	{code: "RequestThrottled", class: retry.Transient},

	// The standard meanings of HTTP status codes, for other S3 codes and for plain HTTP servers.
	{status: http.StatusNotFound, class: retry.Missing},
	{status: http.StatusUnauthorized, class: retry.Denied, advice: fixCredentials},
	{status: http.StatusForbidden, class: retry.Denied},
	{status: http.StatusRequestTimeout, class: retry.Transient},
	{status: http.StatusTooManyRequests, class: retry.Transient},
	{status: http.StatusBadRequest, class: retry.Final, perObject: true}, // such as KeyTooLongError
	{status: http.StatusRequestEntityTooLarge, class: retry.Final, perObject: true},
	{status: http.StatusRequestURITooLong, class: retry.Final, perObject: true},
	{status: http.StatusUnprocessableEntity, class: retry.Final, perObject: true},
	{status: http.StatusNotImplemented, class: retry.Final},
	{status: http.StatusInsufficientStorage, class: retry.Transient, advice: "free space in the store"},
	{status: any5xx, class: retry.Transient},
}

const any5xx = 5

func (r rule) matches(e *Error) bool {
	return (r.status == 0 || r.status == e.Status || r.status == e.Status/100) &&
		(r.code == "" || r.code == e.Code) && strings.Contains(e.Message, r.message)
}

// Error is a classified error response.
type Error struct {
	Status        int
	Code, Message string // empty unless the body is an S3 error document

	Class        retry.Class
	PerObject    bool   // other objects may still be accepted
	MayBeMissing bool   // a GET of a missing key gets the same response
	Advice       string // for the operator; may be empty
}

// Error leaves out Message, which can be long and can name the operator's AWS account.
func (e *Error) Error() string {
	text := fmt.Sprintf("the store returned %d %s", e.Status, http.StatusText(e.Status))
	if e.Code != "" {
		text += " (" + e.Code + ")"
	}
	return text
}

// IsRetryable reports whether the request may succeed if it is signed and sent again.
func (e *Error) IsRetryable() bool { return e.Class == retry.Transient || e.Class == retry.Expired }

// Parse reads and classifies an error response. It does not close the body.
func Parse(resp *http.Response) *Error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 16<<10)) // without a body, the status decides
	e := &Error{Status: resp.StatusCode, Code: element(body, "Code"), Message: element(body, "Message")}
	for _, r := range rules {
		if r.matches(e) {
			e.Class, e.PerObject, e.MayBeMissing, e.Advice = r.class, r.perObject, r.mayBeMissing, r.advice
			break
		}
	}
	return e
}

// element returns the raw text of an XML element, or "". Linking encoding/xml would cost every executor memory.
func element(body []byte, name string) string {
	_, rest, _ := strings.Cut(string(body), "<"+name+">")
	if text, _, ok := strings.Cut(rest, "</"+name+">"); ok {
		return text
	}
	return ""
}
