//! The notification that advances a subscriber's positions without an event.
//!
//! Released clients cannot parse it, so it is sent only on request. Released request types cannot gain a field, so the
//! parameter is added around them.

use crate::error::ErrorView;
use crate::method::ParameterDescription;
use crate::parameter::Parameter;
use crate::subscription::SubscriptionDescription;
use crate::view::Bookmark;
use schemars::{JsonSchema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The name of the parameter, and the type of the notification.
pub(crate) const PROGRESS: &str = "progress";

/// The subscription's positions after all earlier notifications.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(crate) enum Progress {
    /// Sent only with the parameter `progress`.
    Progress {
        /// The value of `from` that resumes here.
        positions: Vec<Bookmark>,
    },
}

/// The variants of [`Last`](crate::view::Last) that have positions, with room for their generations.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", rename_all_fields = "camelCase")]
pub(crate) enum Interruption {
    Lagged { lagged: bool, resume_from: Vec<Bookmark> },
    Error { error: ErrorView, resume_from: Vec<Bookmark> },
}

/// Adds the parameter and the notification to a subscription that has positions.
pub(crate) fn describe(subscription: &mut SubscriptionDescription, generator: &mut SchemaGenerator) {
    if !subscription.types.contains(&PROGRESS) {
        return;
    }
    subscription.method.parameters.push(ParameterDescription {
        name: PROGRESS,
        about:
            "Whether to send progress notifications, whose positions advance without events, and generations."
                .into(),
        required: false,
        schema: <Option<bool> as Parameter>::schema(generator),
    });
    let numbered = json!({"type": "object", "properties": {"seq": {"type": "integer"}}, "required": ["seq"]});
    let progress = json!({"allOf": [numbered, generator.subschema_for::<Progress>().to_value()]});
    subscription.news_schema = json!({"anyOf": [subscription.news_schema, progress]});
}
