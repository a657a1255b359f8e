//! The JSON form of the fields, as etcd's gateway has it. The generated code names these functions.
//!
//! Numbers are written as strings, bytes in base64, and the values of enumerations by name. A field
//! with its default value is left out. A reader also takes plain numbers, and `null` as the default.

use std::borrow::Cow;
use std::fmt::Display;
use std::marker::PhantomData;
use std::str::FromStr;

use base64::Engine as _;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::display::Base64Display;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A way to write values of the type `T`.
pub trait Form<T>: Sized {
    fn write<S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error>;
}

/// A field in the form `F`, for the attribute `with` of serde.
pub struct As<F>(PhantomData<F>);

impl<F> As<F> {
    pub fn serialize<T, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
    where
        F: Form<T>,
    {
        F::write(value, serializer)
    }

    pub fn deserialize<'de, T: Default, D: Deserializer<'de>>(from: D) -> Result<T, D::Error>
    where
        F: Form<T>,
    {
        let found = Option::<InForm<T, F>>::deserialize(from)?;
        Ok(found.map(|found| found.0).unwrap_or_default())
    }
}

/// A value that serde reads or writes in the form `F`.
struct InForm<T, F>(T, PhantomData<F>);

impl<T, F: Form<T>> Serialize for InForm<&T, F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        F::write(self.0, serializer)
    }
}

impl<'de, T, F: Form<T>> Deserialize<'de> for InForm<T, F> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(InForm(F::read(deserializer)?, PhantomData))
    }
}

impl<T, F: Form<T>> Form<Vec<T>> for Vec<F> {
    fn write<S: Serializer>(items: &Vec<T>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(items.iter().map(|item| InForm::<_, F>(item, PhantomData)))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
        let items = Vec::<InForm<T, F>>::deserialize(deserializer)?;
        Ok(items.into_iter().map(|item| item.0).collect())
    }
}

/// Messages, texts and flags.
pub struct Plain;

impl<T: Serialize + DeserializeOwned> Form<T> for Plain {
    fn write<S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        value.serialize(serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        T::deserialize(deserializer)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum NumberOrText<T> {
    Number(T),
    Text(String),
}

/// Integers.
pub struct Digits;

impl<T: Display + FromStr<Err: Display> + DeserializeOwned> Form<T> for Digits {
    fn write<S: Serializer>(number: &T, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(number)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        match NumberOrText::deserialize(deserializer)? {
            NumberOrText::Number(number) => Ok(number),
            NumberOrText::Text(text) => text.parse().map_err(D::Error::custom),
        }
    }
}

/// Bytes. A reader takes both alphabets, with or without padding.
pub struct Base64;

impl Form<Bytes> for Base64 {
    fn write<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&Base64Display::new(bytes, &BASE64_STANDARD))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
        const LENIENT: GeneralPurposeConfig =
            GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
        static USUAL: GeneralPurpose = GeneralPurpose::new(&STANDARD, LENIENT);
        static OF_URLS: GeneralPurpose = GeneralPurpose::new(&URL_SAFE, LENIENT);
        #[derive(Deserialize)]
        struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

        let Text(text) = Text::deserialize(deserializer)?;
        let decoded = USUAL.decode(&*text).or_else(|_| {
            // Some libraries break long lines.
            let text = text.replace(['\n', '\r'], "");
            USUAL.decode(&text).or_else(|_| OF_URLS.decode(&text))
        });
        decoded.map(Bytes::from).map_err(D::Error::custom)
    }
}

/// The values of the enumeration `E`, which a message keeps as numbers. The service refuses unknown
/// numbers, because they also arrive over gRPC.
pub struct Named<E>(PhantomData<E>);

impl<E: Serialize + DeserializeOwned + TryFrom<i32> + Into<i32>> Form<i32> for Named<E> {
    fn write<S: Serializer>(number: &i32, serializer: S) -> Result<S::Ok, S::Error> {
        match E::try_from(*number) {
            Ok(known) => known.serialize(serializer),
            Err(_) => number.serialize(serializer),
        }
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i32, D::Error> {
        match NumberOrText::deserialize(deserializer)? {
            NumberOrText::Number(number) => Ok(number),
            NumberOrText::Text(name) => {
                E::deserialize(serde::de::value::StringDeserializer::new(name)).map(E::into)
            }
        }
    }
}
