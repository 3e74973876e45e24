import pandas as pd
from sklearn.ensemble import GradientBoostingRegressor
from sklearn.metrics import root_mean_squared_error
from sklearn.model_selection import train_test_split
from sklearn.preprocessing import LabelEncoder

TARGET = "log_speed"
NUMERIC = ["capacity_lbs", "floor_to", "latitude", "longitude", "elevators_per_building"]
CATEGORICAL = ["borough", "device_type", "car_buffer_type", "machine_type", "safety_type"]

df = pd.read_csv("elevators.csv")
df["floor_to"] = pd.to_numeric(df["floor_to"], errors="coerce")
for col in CATEGORICAL:
    df[col] = LabelEncoder().fit_transform(df[col].astype(str))

X = df[NUMERIC + CATEGORICAL].fillna(-1)
y = df[TARGET]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

gbr = GradientBoostingRegressor(random_state=42)
gbr.fit(X_train, y_train)
pred = gbr.predict(X_test)
print("RMSE:", root_mean_squared_error(y_test, pred))
