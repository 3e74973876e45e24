import numpy as np
import pandas as pd
from sklearn.linear_model import LinearRegression
from sklearn.metrics import mean_squared_error
from sklearn.model_selection import train_test_split

df = pd.read_csv("tweets.csv")
df["created_at"] = pd.to_datetime(df["created_at"], format="%m/%d/%y %H:%M")

df["year"] = df["created_at"].dt.year
df["hour"] = df["created_at"].dt.hour
df["length"] = df["text"].str.len()
df["has_link"] = df["text"].str.contains("http").astype(int)
df["is_obama"] = (df["user"] == "BarackObama").astype(int)

features = ["year", "hour", "length", "has_link", "is_obama"]
X_train, X_test, y_train, y_test = train_test_split(df[features], df["log_retweets"], test_size=0.3, random_state=42)

reg = LinearRegression().fit(X_train, y_train)
pred = reg.predict(X_test)
rmse = np.sqrt(mean_squared_error(y_test, pred))
print(f"RMSE: {rmse:.4f}")
