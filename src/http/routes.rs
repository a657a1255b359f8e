//! A list of endpoints, and the router that calls their handlers. Each endpoint is added together with its description, so every
//! endpoint is documented.

use std::ops::RangeTo;
use std::pin::Pin;

use axum::http::{HeaderValue, Method, header};

use crate::app::Shared;
use crate::core::{ClientRequest, Matched, Repeat, Result, Rules, choose_media};
use crate::input::check_content;
use crate::meter::Meter;
use crate::old_data::find_quoted_key;
use crate::openapi::Operation;

/// Endpoints with their descriptions.
#[derive(Default)]
pub struct Routes(Vec<Route>);

/// One endpoint.
pub struct Route {
    /// Method of the endpoint.
    pub method: Method,
    /// Path of the endpoint in the syntax of the router, such as `/v1/ledgers/{id}`.
    pub path: &'static str,
    /// Description of the endpoint.
    pub operation: Operation,
    /// Rules for the requests to the endpoint.
    pub rules: Rules,
    handler: Option<Box<dyn Handle>>,
}

/// An `async fn` that answers the requests to an endpoint. Its future borrows the arguments, so the type of the future depends on
/// their lifetime `'a`.
pub trait Handler<'a>: Fn(&'a Shared, &'a ClientRequest) -> Self::Answering {
    /// The future of the response.
    type Answering: Future<Output = Result> + Send + 'a;
}

impl<'a, F, A> Handler<'a> for F
where
    F: Fn(&'a Shared, &'a ClientRequest) -> A,
    A: Future<Output = Result> + Send + 'a,
{
    type Answering = A;
}

/// A [`Handler`] of any type.
trait Handle: Send + Sync {
    fn call<'a>(
        &self,
        app: &'a Shared,
        call: &'a ClientRequest,
    ) -> Pin<Box<dyn Future<Output = Result> + Send + 'a>>;
}

impl<F> Handle for F
where
    F: for<'a> Handler<'a> + Send + Sync,
{
    fn call<'a>(
        &self,
        app: &'a Shared,
        call: &'a ClientRequest,
    ) -> Pin<Box<dyn Future<Output = Result> + Send + 'a>> {
        Box::pin(self(app, call))
    }
}

impl Routes {
    /// Adds an endpoint. `endpoint` consists of its method and its path. The router also accepts HEAD requests for the path of a GET
    /// request, and answers them without a body.
    pub fn route(
        self,
        endpoint: &'static str,
        rules: Rules,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
        operation: Operation,
    ) -> Routes {
        let (method, path) = method_and_path(endpoint);
        self.add(method, path, rules, handler, operation)
    }

    /// Adds an endpoint without a handler. Its requests consist of others, and only the service can take these through all steps.
    pub fn served_by_service(
        mut self,
        endpoint: &'static str,
        rules: Rules,
        operation: Operation,
    ) -> Routes {
        let (method, path) = method_and_path(endpoint);
        self.0.push(Route {
            method,
            path,
            operation,
            rules,
            handler: None,
        });
        self
    }

    /// Adds an endpoint as [`Routes::route`] does.
    pub fn add(
        mut self,
        method: Method,
        path: &'static str,
        rules: Rules,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
        operation: Operation,
    ) -> Routes {
        self.0.push(Route {
            method,
            path,
            operation,
            rules,
            handler: Some(Box::new(handler)),
        });
        self
    }

    /// Adds the endpoints of `others`.
    pub fn merge(mut self, others: Routes) -> Routes {
        self.0.extend(others.0);
        self
    }

    /// Returns all endpoints, in the order in which they were added.
    pub fn listed(&self) -> &[Route] {
        &self.0
    }

    /// Returns the router that serves the endpoints, and the counters of the requests to them.
    pub fn into_router(self) -> (Router, Meter) {
        let meter = Meter::new(self.0.iter().map(|route| (&route.method, route.path)));
        let mut methods: Vec<(Method, Paths)> = Vec::new();
        let mut targets = Vec::new();
        for route in self.0 {
            let matched = Matched {
                place: targets.len(),
                rules: route.rules,
            };
            targets.push(Destination {
                handler: route.handler,
                made: route.operation.made(),
            });
            let known = methods.iter().position(|(known, _)| *known == route.method);
            let place = known.unwrap_or_else(|| {
                methods.push((route.method, Paths::new()));
                methods.len() - 1
            });
            let added = methods[place].1.insert(route.path, matched);
            added.expect("no request matches two paths equally well");
        }
        (Router { methods, targets }, meter)
    }
}

fn method_and_path(endpoint: &'static str) -> (Method, &'static str) {
    let (method, path) = endpoint.split_once(' ').expect("a method and a path");
    (method.parse().expect("the name of a method"), path)
}

/// Finds the endpoint of a request, and calls its handler.
pub struct Router {
    /// Each method has its own paths, so that `POST /v1/transfers/batch` does not hide the transfer with the id `batch`.
    methods: Vec<(Method, Paths)>,
    targets: Vec<Destination>,
}

/// The paths of one method.
type Paths = matchit::Router<Matched>;

/// A handler, and the media types of its responses.
struct Destination {
    handler: Option<Box<dyn Handle>>,
    made: &'static [&'static str],
}

impl Router {
    /// Returns the route that a request matches, if there is one. A HEAD request matches the same route as a GET request.
    pub fn find(&self, method: &Method, path: &str) -> Option<Matched> {
        let method = match *method {
            Method::HEAD => &Method::GET,
            _ => method,
        };
        let (_, paths) = self.methods.iter().find(|(known, _)| known == method)?;
        Some(*paths.at(path).ok()?.value)
    }

    /// Returns the value of the header `Allow` for `path`: the methods that it accepts. Returns `None` if none of the routes at
    /// `places` has this path.
    pub fn allowed(&self, path: &str, places: RangeTo<usize>) -> Option<HeaderValue> {
        let mut methods: Vec<(&Method, &Matched)> = self
            .methods
            .iter()
            .filter_map(|(method, paths)| Some((method, paths.at(path).ok()?.value)))
            .collect();
        methods.sort_by_key(|(_, route)| route.place);
        methods
            .iter()
            .find(|(_, route)| places.contains(&route.place))?;
        let names = methods.into_iter().map(|(method, _)| match *method {
            Method::GET => "GET,HEAD",
            _ => method.as_str(),
        });
        let names: Vec<&str> = names.chain(["OPTIONS"]).collect();
        let value = HeaderValue::from_str(&names.join(","));
        Some(value.expect("methods are visible ASCII"))
    }

    /// Returns whether the route of `call` is [served by the service](Routes::served_by_service).
    pub fn lacks_handler(&self, call: &ClientRequest) -> bool {
        call.route
            .is_some_and(|route| self.targets[route.place].handler.is_none())
    }

    /// Checks that the client accepts one of the media types of the response. The body of a write must be neither compressed nor partial.
    pub fn check_media(&self, call: &ClientRequest, matched: Matched) -> Result<()> {
        choose_media(&call.headers, self.targets[matched.place].made)?;
        match matched.rules.repeat {
            Repeat::Read => Ok(()),
            _ => check_content(&call.headers),
        }
    }

    /// Calls the handler of the endpoint that the request `call` matches, if it passes [`Router::check_media`].
    pub async fn serve(&self, app: &Shared, call: &ClientRequest, matched: Matched) -> Result {
        let Destination { handler, made } = &self.targets[matched.place];
        self.check_media(call, matched)?;
        if call.is_keyed() {
            Box::pin(find_quoted_key(app, call)).await?;
        }
        let handler = handler.as_ref().expect("the service has served it");
        let response = handler.call(app, call).await?;
        Ok(match made {
            [_] => response,
            _ => response.header(header::VARY, HeaderValue::from_static("Accept")),
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::id::is_valid;

    use super::*;
    use crate::{Limits, endpoints};

    #[test]
    fn a_path_names_its_methods() {
        let (router, _) = endpoints::routes(&Limits::default()).into_router();
        let allowed = |path| router.allowed(path, ..usize::MAX);
        assert_eq!(
            allowed("/v1/kv/a/b").unwrap(),
            "GET,HEAD,PUT,DELETE,OPTIONS"
        );
        assert_eq!(allowed("/v1/nowhere"), None);
        assert!(router.find(&Method::HEAD, "/v1/kv/a").is_some());
        assert!(router.find(&Method::POST, "/v1/kv/a").is_none());
    }

    #[test]
    fn no_fixed_segment_of_a_path_hides_an_id() {
        let routes = endpoints::routes(&Limits::default());
        let (router, _) = endpoints::routes(&Limits::default()).into_router();
        let segments = routes
            .listed()
            .iter()
            .flat_map(|route| route.path.split('/'));
        let ids: Vec<&str> = segments.filter(|segment| is_valid(segment)).collect();
        for (place, route) in routes.listed().iter().enumerate() {
            let Some((before, parameter)) = route.path.split_once('{') else {
                continue;
            };
            let (_, after) = parameter.split_once('}').unwrap();
            for id in &ids {
                let path = format!("{before}{id}{after}");
                let found = router.find(&route.method, &path).map(|found| found.place);
                assert_eq!(found, Some(place), "{} {path}", route.method);
            }
        }
    }
}
